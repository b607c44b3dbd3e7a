import assert from "node:assert/strict";
import { test } from "node:test";
import { RockpoolError } from "../../base/common/errors.ts";
import { markFullStore } from "../../base/common/full_store.ts";
import { CHUNK_BYTES } from "../../base/common/limits.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import { RequestType } from "../../network/proto/gen/block_worker.ts";
import { blockCommand, PlacedWrite } from "./worker_write.ts";
import { contextWith, streamTo, writeChunkTo } from "./write_fixture.ts";

/** Writes a chunk. @returns whether its buffer is released */
async function isReleased(lostCount: number): Promise<boolean> {
  let callCount = 0;
  const context = contextWith(async () => streamTo(callCount++ < lostCount));
  const { freeBytes } = dataPlane().pool;
  const command = blockCommand(1n, {
    spaceBytes: CHUNK_BYTES,
    isPinned: false,
    mayOverflow: false,
  });
  const placement = { what: "a block", command, spaceBytes: CHUNK_BYTES, isExtra: false };
  const write = new PlacedWrite(context, { ...placement, signal: null });
  await writeChunkTo(write);
  await write.close();
  assert.equal(callCount, lostCount + 1);
  return dataPlane().pool.freeBytes === freeBytes;
}

test("a chunk is released after its commit, also when it was replayed to another worker", async () => {
  assert.equal(await isReleased(0), true);
  assert.equal(await isReleased(1), true);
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
  await assert.rejects(writeChunkTo(new PlacedWrite(context, placement)), /is full/);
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

/** Writes a chunk while the masters' answers list the only worker, or not, as given in turn. */
function writeWhileListed(isListed: boolean[], spaceBytes: number): Promise<void> {
  const context = contextWith(async () => streamTo(false), ["worker"]);
  const { list } = context.workers;
  Object.assign(context.timeouts, { workerAbsenceMs: 0 });
  context.workers.list = async (signal) => ((isListed.shift() ?? true) ? list(signal) : []);
  const command = blockCommand(1n, { spaceBytes, isPinned: false, mayOverflow: false });
  const placement = { what: "a block", command, spaceBytes, isExtra: false, signal: null };
  return writeChunkTo(new PlacedWrite(context, placement));
}

test("a write takes the only worker, whenever that returns", async () => {
  for (const isListed of [[false], [false, false]]) await writeWhileListed(isListed, CHUNK_BYTES);
});

test("a write does not wait for a worker that is too small", async () => {
  await assert.rejects(writeWhileListed([], 2 * CHUNK_BYTES), /No worker has room/);
});
