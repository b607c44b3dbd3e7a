import assert from "node:assert/strict";
import { test } from "node:test";
import { RockpoolError } from "../../common/errors.ts";
import { markFullStore } from "../../common/full_store.ts";
import { RequestType } from "../../proto/gen/block_worker.ts";
import { GrowingChunk } from "./chunk_memory.ts";
import { CHUNK_BYTES } from "./replay_memory.ts";
import { blockCommand, PlacedWrite } from "./worker_write.ts";
import { contextWith, streamTo } from "./write_fixture.ts";

/** Writes a chunk. @returns whether its memory is used again */
async function isRecycled(lostCount: number): Promise<boolean> {
  let callCount = 0;
  const context = contextWith(async () => streamTo(callCount++ < lostCount));
  const { replayMemory } = context;
  const command = blockCommand(1n, {
    spaceBytes: CHUNK_BYTES,
    isPinned: false,
    mayOverflow: false,
  });
  const placement = { what: "a block", command, spaceBytes: CHUNK_BYTES, isExtra: false };
  const write = new PlacedWrite(context, { ...placement, signal: null });
  const growing = new GrowingChunk(replayMemory, CHUNK_BYTES, CHUNK_BYTES);
  growing.add(Buffer.alloc(CHUNK_BYTES));
  await write.write(growing.finish(1));
  await write.close();
  assert.equal(callCount, lostCount + 1);
  return replayMemory.spare() !== undefined;
}

test("memory that the connection to a lost worker may still send is not used again", async () => {
  assert.equal(await isRecycled(0), true);
  assert.equal(await isRecycled(1), false);
});

test("a block that may overflow is given up when workers take long to refuse it", async (t) => {
  let nowMs = 0;
  t.mock.method(performance, "now", () => nowMs);
  const refuse = async () => {
    nowMs += 20_000;
    assert.ok(nowMs < 100_000, "it is tried again and again");
    throw new RockpoolError("RESOURCE_EXHAUSTED", "The under store is full");
  };
  const context = contextWith(refuse);
  const spaceBytes = CHUNK_BYTES;
  const command = blockCommand(1n, { spaceBytes, isPinned: true, mayOverflow: true });
  const placement = { what: "a block", command, spaceBytes, isExtra: false, signal: null };
  const growing = new GrowingChunk(context.replayMemory, CHUNK_BYTES, CHUNK_BYTES);
  growing.add(Buffer.alloc(CHUNK_BYTES));
  await assert.rejects(new PlacedWrite(context, placement).write(growing.finish(1)), /is full/);
});

test("no other worker is asked when the under store is full", async () => {
  let callCount = 0;
  const context = contextWith(async () => {
    callCount += 1;
    return markFullStore(new RockpoolError("RESOURCE_EXHAUSTED", "ENOSPC"));
  });
  const command = { type: RequestType.UFS_FILE };
  const placement = { what: "a file", command, spaceBytes: 0, isExtra: false, signal: null };
  await assert.rejects(new PlacedWrite(context, placement).close(), /has no room: ENOSPC/);
  assert.equal(callCount, 1);
});
