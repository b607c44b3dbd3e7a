import assert from "node:assert/strict";
import { test } from "node:test";
import { nodeWorld } from "../../base/world/node_world.ts";
import { deferred, yieldToEvents } from "../../base/world/waiting.ts";
import type { ColdBlock } from "./cold_block.ts";
import type { Extent } from "./extents.ts";
import { Hints } from "./hints.ts";

/** Fetches one block of a mount at a time, until the test ends it. */
function fixture() {
  const cache = { isFull: false };
  const started: { readonly id: bigint; readonly end: () => void }[] = [];
  const hints = new Hints({
    clock: nodeWorld().clock,
    limits: { concurrency: 3, memoryBytes: 1 },
    store: { wouldDisplace: () => cache.isFull },
    extents: { admits: () => false },
    start({ id }) {
      const { promise, resolve } = deferred();
      started.push({ id, end: resolve });
      return { settled: promise } as unknown as Extent;
    },
  });
  const add = (id: bigint, mountId = 1n) =>
    hints.add({ id, lengthBytes: 1, isCached: true, place: { mountId } } as ColdBlock, 0, true);
  return { cache, started, add };
}

test("a queued block is skipped if the job has filled the cache by its turn", async () => {
  const { cache, started, add } = fixture();
  for (const id of [1n, 2n, 3n]) add(id);
  started[0]?.end();
  await yieldToEvents();
  cache.isFull = true;
  started[1]?.end();
  await yieldToEvents();
  assert.deepEqual(
    started.map(({ id }) => id),
    [1n, 2n],
  );
});

test("a store that hangs has a bounded queue, and delays no other", async () => {
  const { started, add } = fixture();
  for (let id = 0n; id < 5000n; id++) add(id);
  add(-1n, 2n);
  assert.equal(started[1]?.id, -1n);
  for (const { end } of started) {
    end();
    await yieldToEvents();
  }
  assert.equal(started.length, 2 + 2048);
});
