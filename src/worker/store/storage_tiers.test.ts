import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import type { BlockId, InodeId } from "../../base/common/ids.ts";
import { blockIdOf, fileIdOfBlock } from "../../base/common/ids.ts";
import type { BlockEntry, Placement } from "./block_entry.ts";
import { QUESTIONS_MIN, StorageTiers } from "./storage_tiers.ts";
import { pinList } from "./store_fixture.ts";

const id = (container: number): BlockId => blockIdOf(BigInt(container), 0);

/** One tier with these directories. */
const oneTier = (quotas: readonly number[]) =>
  new StorageTiers(quotas.map((quotaBytes) => ({ level: 0, mediumType: "MEM", quotaBytes })));

/** Reserves space in a case where the tiers must not ask questions. */
function reserve(tiers: StorageTiers, sizeBytes: number, nowMs = 0): Placement | null {
  const outcome = tiers.reserve(sizeBytes, nowMs, -Infinity);
  assert.notEqual(outcome?.kind, "asking");
  return outcome?.kind === "placed" ? outcome : null;
}

/** Adds a block whose file is in the under store. */
function filled(tiers: StorageTiers, container: number, lengthBytes: number): BlockEntry {
  const entry = written(tiers, container, lengthBytes);
  tiers.noteExpendable(entry, 0);
  return entry;
}

function written(tiers: StorageTiers, container: number, lengthBytes: number): BlockEntry {
  const placement = reserve(tiers, lengthBytes);
  assert.ok(placement !== null);
  const { directory } = placement;
  return tiers.commit({ id: id(container), directory, lengthBytes }, lengthBytes, 0);
}

test("reserve() evicts the least recently used block when the quota is full", () => {
  const tiers = oneTier([100]);
  const first = filled(tiers, 1, 50);
  filled(tiers, 2, 50);
  tiers.use(first);
  tiers.leave(first);
  const placement = reserve(tiers, 40);
  assert.deepEqual(
    placement?.victims.map((victim) => victim.id),
    [id(2)],
  );
  assert.equal(tiers.get(id(2)), undefined);
  assert.equal(tiers.quotas.usageOf().usedBytes, 90);
});

test("reserve() gives null and changes nothing when all is in use, pinned or protected", () => {
  const tiers = oneTier([150]);
  tiers.use(filled(tiers, 1, 50));
  filled(tiers, 2, 50);
  const placement = reserve(tiers, 50);
  assert.ok(placement !== null);
  tiers.noteExpendable(
    tiers.commit({ id: id(3), directory: 0, lengthBytes: 50 }, 50, 1000),
    Infinity,
  );
  tiers.setPinned(pinList(new Set([fileIdOfBlock(id(2))])), 0, 0);
  assert.equal(reserve(tiers, 1, 999), null);
  assert.equal(tiers.quotas.usageOf().usedBytes, 150);
  assert.deepEqual(
    reserve(tiers, 1, 1000)?.victims.map((victim) => victim.id),
    [id(3)],
  );
  tiers.setPinned(pinList(), 1000, 1000);
  assert.deepEqual(
    reserve(tiers, 50, 1000)?.victims.map((victim) => victim.id),
    [id(2)],
  );
});

test("setPinned() ends the protection of a block whose file is in the list", () => {
  const tiers = oneTier([50]);
  reserve(tiers, 50);
  tiers.noteExpendable(
    tiers.commit({ id: id(1), directory: 0, lengthBytes: 50 }, 50, 1000),
    Infinity,
  );
  tiers.setPinned(pinList(), 1, 1);
  assert.equal(reserve(tiers, 50, 2), null);
  tiers.setPinned(pinList(new Set([fileIdOfBlock(id(1))])), 3, 3);
  assert.equal(reserve(tiers, 50, 4), null);
  tiers.setPinned(pinList(), 5, 5);
  assert.equal(reserve(tiers, 50, 6)?.victims.length, 1);
});

test("adopt() protects blocks found at start-up until the first list of pinned files comes", () => {
  const tiers = oneTier([100]);
  for (const container of [1, 2])
    tiers.noteExpendable(tiers.adopt({ id: id(container), directory: 0, lengthBytes: 50 }), 0);
  assert.equal(reserve(tiers, 50), null);
  tiers.setPinned(pinList(new Set([fileIdOfBlock(id(1))])), 0, 0);
  assert.deepEqual(
    reserve(tiers, 50)?.victims.map((victim) => victim.id),
    [id(2)],
  );
  assert.equal(reserve(tiers, 100), null);
});

test("setPinned() ends a block's protection if the list was requested after the file was persisted", () => {
  const tiers = oneTier([50]);
  reserve(tiers, 50);
  tiers.noteExpendable(
    tiers.commit({ id: id(1), directory: 0, lengthBytes: 50 }, 50, 1000),
    Infinity,
  );
  tiers.notePersisted(id(1), 10);
  tiers.setPinned(pinList(), 11, 10);
  assert.equal(reserve(tiers, 50, 12), null);
  tiers.setPinned(pinList(new Set([fileIdOfBlock(id(1))])), 13, 12);
  assert.equal(reserve(tiers, 50, 14), null);
  tiers.setPinned(pinList(), 15, 14);
  assert.equal(reserve(tiers, 50, 16)?.victims.length, 1);
});

test("reserve() asks about new blocks, too; after the answer the next list of pinned files decides", () => {
  const tiers = oneTier([50]);
  reserve(tiers, 50);
  const entry = tiers.commit({ id: id(1), directory: 0, lengthBytes: 50 }, 50, 1000);
  assert.deepEqual(tiers.reserve(50, 1, 0), { kind: "asking", blocks: [entry] });
  assert.equal(tiers.isSettling(1), false);
  tiers.noteExpendable(entry, 2);
  assert.equal(reserve(tiers, 50, 3), null);
  assert.equal(tiers.isSettling(3), true);
  tiers.setPinned(pinList(), 4, 1);
  assert.equal(reserve(tiers, 50, 4), null);
  tiers.setPinned(pinList(), 5, 3);
  assert.equal(tiers.isSettling(5), false);
  assert.deepEqual(reserve(tiers, 50, 5)?.victims, [entry]);
});

test("reserve() asks about blocks that may be the only copy, in LRU order, and only if the answers could help", () => {
  const tiers = oneTier([100]);
  const blocks = Array.from({ length: 10 }, (_, n) => written(tiers, n, 10));
  const asked = (sizeBytes: number, askBeforeMs: number) => {
    const outcome = tiers.reserve(sizeBytes, 50, askBeforeMs);
    return outcome?.kind === "asking" ? outcome.blocks : outcome;
  };
  assert.equal(asked(10, -Infinity), null);
  assert.deepEqual(asked(10, 50), blocks);
  const [first, second, third] = blocks;
  assert.ok(first !== undefined && second !== undefined && third !== undefined);
  tiers.noteNeeded(first, 50);
  tiers.noteExpendable(second, 0);
  assert.deepEqual(asked(20, 50), blocks.slice(2));
  tiers.noteExpendable(third, 0);
  assert.deepEqual(reserve(tiers, 20)?.victims, [second, third]);
  for (const block of [first, ...blocks.slice(3)]) tiers.noteNeeded(block, 51);
  assert.equal(asked(10, 51), null);
  assert.deepEqual(tiers.usage(50), {
    neededBytes: 80,
    undecidedBytes: 0,
    pinnedBytes: 0,
    usedBytes: 0,
  });
  tiers.notePersisted(first.id, 52);
  assert.deepEqual(asked(10, 0), [first], "what was persisted since is asked about again");
});

test("reserve() asks about at least QUESTIONS_MIN blocks, and about as many as the room needs", () => {
  const tiers = oneTier([1000]);
  for (let n = 0; n < 1000; n++) written(tiers, n, 1);
  for (const [sizeBytes, count] of [
    [1, QUESTIONS_MIN],
    [500, 500],
  ] as const) {
    const outcome = tiers.reserve(sizeBytes, 0, 0);
    assert.ok(outcome?.kind === "asking");
    assert.equal(outcome.blocks.length, count);
  }
});

test("reserve() evicts nothing for a block that is larger than every directory", () => {
  const tiers = oneTier([100, 60]);
  filled(tiers, 1, 60);
  assert.equal(reserve(tiers, 101), null);
  assert.equal(tiers.blockCount, 1);
});

test("quotas.close() keeps the directory's blocks, and lets no new ones in", () => {
  const tiers = oneTier([100, 60]);
  filled(tiers, 1, 40);
  assert.equal(tiers.quotas.close(0), true);
  assert.equal(tiers.quotas.close(0), false);
  assert.equal(tiers.quotas.usageOf().capacityBytes, 100);
  assert.equal(filled(tiers, 2, 50).directory, 1);
  const placement = reserve(tiers, 50);
  assert.equal(placement?.directory, 1);
  assert.deepEqual(
    placement?.victims.map((victim) => victim.id),
    [id(2)],
  );
  assert.equal(tiers.extend(0, 1, 0, 0), null);
  assert.equal(reserve(tiers, 61), null);
  assert.equal(tiers.get(id(1))?.lengthBytes, 40);
});

type Step =
  | {
      readonly kind: "write";
      readonly container: number;
      readonly lengthBytes: number;
      readonly isSafe: boolean;
    }
  | { readonly kind: "abort"; readonly lengthBytes: number }
  | { readonly kind: "use" | "leave" | "remove"; readonly container: number }
  | { readonly kind: "pin"; readonly containers: readonly number[] };

const container = fc.integer({ min: 1, max: 12 });
const lengthBytes = fc.integer({ min: 1, max: 60 });
const step: fc.Arbitrary<Step> = fc.oneof(
  fc.record({ kind: fc.constant("write" as const), container, lengthBytes, isSafe: fc.boolean() }),
  fc.record({ kind: fc.constant("abort" as const), lengthBytes }),
  fc.record({
    kind: fc.constantFrom("use" as const, "leave" as const, "remove" as const),
    container,
  }),
  fc.record({
    kind: fc.constant("pin" as const),
    containers: fc.array(container, { maxLength: 4 }),
  }),
);

test("after any steps the quotas balance, keep the quota, and have evicted no used or pinned block", async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.integer({ min: 20, max: 100 }), { minLength: 1, maxLength: 3 }),
      fc.array(step, { maxLength: 80 }),
      (quotas, steps) => {
        const tiers = oneTier(quotas);
        const listed = new Map<BlockId, BlockEntry>();
        const ghosts = new Set<BlockEntry>();
        let pinned = new Set<InodeId>();
        for (const action of steps) {
          switch (action.kind) {
            case "write":
            case "abort": {
              if (action.kind === "write" && listed.has(id(action.container))) break;
              const placement = reserve(tiers, action.lengthBytes);
              for (const victim of placement?.victims ?? []) {
                assert.equal(victim.users, 0);
                assert.ok(victim.isExpendable);
                assert.ok(!pinned.has(fileIdOfBlock(victim.id)));
                assert.ok(listed.delete(victim.id));
              }
              if (placement === null) break;
              const { directory } = placement;
              assert.ok(tiers.quotas.freeBytes(directory) >= 0);
              if (action.kind === "abort") tiers.quotas.release(directory, action.lengthBytes);
              else {
                const block = {
                  id: id(action.container),
                  directory,
                  lengthBytes: action.lengthBytes,
                };
                const entry = tiers.commit(block, action.lengthBytes, 0);
                if (action.isSafe) tiers.noteExpendable(entry, 0);
                listed.set(block.id, entry);
              }
              break;
            }
            case "use": {
              const entry = listed.get(id(action.container));
              if (entry !== undefined) tiers.use(entry);
              break;
            }
            case "leave": {
              const wanted = id(action.container);
              const users = [...ghosts, ...listed.values()];
              const entry = users.find((known) => known.id === wanted && known.users > 0);
              if (entry === undefined || !tiers.leave(entry)) break;
              tiers.quotas.release(entry.directory, entry.lengthBytes);
              ghosts.delete(entry);
              break;
            }
            case "remove": {
              const entry = listed.get(id(action.container));
              if (entry === undefined) break;
              tiers.remove(entry);
              listed.delete(entry.id);
              if (entry.users === 0) tiers.quotas.release(entry.directory, entry.lengthBytes);
              else ghosts.add(entry);
              break;
            }
            case "pin":
              pinned = new Set(action.containers.map((number) => fileIdOfBlock(id(number))));
              tiers.setPinned(pinList(pinned), 0, 0);
              break;
          }
          const sum = [...listed.values(), ...ghosts].reduce(
            (all, entry) => all + entry.lengthBytes,
            0,
          );
          assert.equal(tiers.quotas.usageOf().usedBytes, sum);
          assert.deepEqual(new Set(tiers.ids()), new Set(listed.keys()));
        }
      },
    ),
  );
});
