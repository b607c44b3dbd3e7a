import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { blockIdOf } from "../../../base/common/ids.ts";
import { BlockEntry } from "../block_entry.ts";
import { type EvictionOrder, LrfuOrder, LruOrder } from "./eviction_order.ts";

const COUNT = 8;

/** Entries as the tiers make them, outside of any order. */
function entries(): readonly BlockEntry[] {
  return Array.from(
    { length: COUNT },
    (_, n) => new BlockEntry({ id: blockIdOf(BigInt(n), 0), directory: 0, lengthBytes: 1 }),
  );
}

const use = fc.record({ block: fc.nat(COUNT - 1), isRemoved: fc.boolean() });

/** Replays the uses, and gives the order as numbers of blocks. */
function orderOf(order: EvictionOrder, uses: readonly { block: number; isRemoved: boolean }[]) {
  const all = entries();
  for (const { block, isRemoved } of uses) {
    const entry = all[block];
    assert.ok(entry !== undefined);
    order.delete(entry);
    if (!isRemoved) order.add(entry);
  }
  return [...order].map((entry) => all.indexOf(entry));
}

test("LrfuOrder gives blocks by the sum of their weighted uses", async () => {
  await fc.assert(
    fc.property(
      fc.array(use, { maxLength: 60 }),
      fc.double({ min: 0.001, max: 1, noNaN: true }),
      (uses, step) => {
        const order = orderOf(new LrfuOrder({ step, attenuation: 2 }), uses);
        const listed = new Set<number>();
        const sums = new Map<number, number>();
        const total = uses.filter(({ isRemoved }) => !isRemoved).length;
        let now = 0;
        for (const { block, isRemoved } of uses) {
          if (isRemoved) listed.delete(block);
          else {
            now++;
            listed.add(block);
            sums.set(block, (sums.get(block) ?? 0) + 2 ** (-step * (total - now)));
          }
        }
        assert.deepEqual(new Set(order), listed);
        const heats = order.map((block) => sums.get(block) ?? 0);
        for (const [at, heat] of heats.entries())
          assert.ok(heat >= (heats[at - 1] ?? 0) * (1 - 1e-9), `${heats}`);
      },
    ),
  );
});

test("LrfuOrder with a small step keeps blocks that are used often, LruOrder the last used ones", () => {
  const uses = [0, 0, 0, 0, 1, 2].map((block) => ({ block, isRemoved: false }));
  assert.deepEqual(orderOf(new LrfuOrder({ step: 0.01, attenuation: 2 }), uses), [1, 2, 0]);
  assert.deepEqual(orderOf(new LrfuOrder({ step: 1, attenuation: 2 }), uses), [0, 1, 2]);
  assert.deepEqual(orderOf(new LruOrder(), uses), [0, 1, 2]);
});

test("the caller may delete the block that it was just given", () => {
  for (const order of [new LruOrder(), new LrfuOrder({ step: 0.25, attenuation: 2 })]) {
    const all = entries();
    for (const entry of all) order.add(entry);
    const seen: BlockEntry[] = [];
    for (const entry of order) {
      seen.push(entry);
      order.delete(entry);
    }
    assert.deepEqual(seen, all);
    assert.deepEqual([...order], []);
  }
});
