import assert from "node:assert/strict";
import { test } from "node:test";
import { RockpoolError } from "../common/errors.ts";
import { GrowingChunk } from "./chunk_memory.ts";
import type { ClientContext } from "./context.ts";
import { CHUNK_BYTES, ReplayMemory } from "./replay_memory.ts";
import { blockCommand, PlacedWrite } from "./worker_write.ts";

/** A stream to a worker that takes everything, or is lost when it gets its first bytes. */
function streamTo(isLost: boolean) {
  let end = () => {};
  const ended = new Promise<void>((resolve) => {
    end = resolve;
  });
  const drained = async () => {
    if (isLost) throw new RockpoolError("UNAVAILABLE", "The worker is lost");
  };
  async function* responses() {
    await ended;
    yield {};
  }
  return { send: () => false, drained, end, cancel: end, responses: responses() };
}

/** Writes a chunk. @returns whether its memory is used again */
async function isRecycled(lostCount: number): Promise<boolean> {
  const replayMemory = new ReplayMemory();
  const workers = [1, 2].map((dataPort) => ({
    ...{ isLive: true, capacityBytes: CHUNK_BYTES },
    address: { host: "worker", containerHost: "", dataPort, tiers: [] },
  }));
  let callCount = 0;
  const context = {
    ...{ replayMemory, here: new Set(), random: { uint32: () => 0 } },
    patience: { streamStallMs: 5000, commitMs: 5000, workerSearchMs: 5000, workerAbsenceMs: 5000 },
    workers: { list: async () => workers, invalidate: () => {} },
    workerPort: { bidi: async () => streamTo(callCount++ < lostCount) },
  } as unknown as ClientContext;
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
