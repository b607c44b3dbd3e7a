import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import type { BlockId } from "../../base/common/ids.ts";
import { blockIdOf, fileIdOfBlock } from "../../base/common/ids.ts";
import type { BlockEntry } from "./block_entry.ts";
import type { DirectorySpec, PlacementRequest } from "./directory_quotas.ts";
import { LrfuOrder, LruOrder } from "./eviction/eviction_order.ts";
import { StorageTiers } from "./storage_tiers.ts";
import { pinList } from "./store_fixture.ts";
import { type Move, type MovePolicy, TierMoves } from "./tier_moves.ts";

const id = (container: number): BlockId => blockIdOf(BigInt(container), 0);
const directory = (level: number, quotaBytes: number): DirectorySpec => ({
  level,
  mediumType: ["MEM", "SSD", "HDD"][level] ?? "HDD",
  quotaBytes,
});
const POLICY: MovePolicy = {
  watermarks: [
    { high: 0.9, low: 0.5 },
    { high: 0.9, low: 0.5 },
    { high: 0.9, low: 0.5 },
  ],
  isPromoted: true,
  promoteRatio: 0.9,
  isAligned: true,
  isSynced: false,
};
const now = (nowMs = 0) => ({ nowMs, askBeforeMs: -Infinity });

function write(
  tiers: StorageTiers,
  container: number,
  lengthBytes: number,
  options: { readonly isPersisted?: boolean; readonly request?: PlacementRequest } = {},
): BlockEntry {
  const placement = tiers.reserve(lengthBytes, 0, -Infinity, options.request);
  assert.ok(placement?.kind === "placed");
  const block = { id: id(container), directory: placement.directory, lengthBytes };
  const entry = tiers.commit(block, lengthBytes, 0);
  if (options.isPersisted !== false) tiers.noteExpendable(entry, 0);
  return entry;
}

function read(tiers: StorageTiers, entry: BlockEntry, times = 1): void {
  for (let n = 0; n < times; n++) {
    tiers.use(entry);
    tiers.leave(entry);
  }
}

/** Carries a move out, as `BlockMover` does. */
function carryOut(tiers: StorageTiers, { entry, placement }: Move): void {
  const from = entry.directory;
  tiers.endMove(entry, placement.directory);
  tiers.quotas.release(from, entry.lengthBytes);
}

/** Moves blocks until each lies where it should. @returns their numbers, in order */
function settle(tiers: StorageTiers, moves: TierMoves, nowMs = 0): number[] {
  const moved: number[] = [];
  for (;;) {
    const next = moves.next(now(nowMs));
    if (next === null) return moved;
    assert.ok(next.kind === "move");
    carryOut(tiers, next);
    moved.push(Number(next.entry.id >> 24n));
    assert.ok(moved.length < 100, `blocks move for ever: ${moved}`);
  }
}

test("new blocks go to the highest tier with room, or to the tier and medium that a client wants", () => {
  const tiers = new StorageTiers([directory(0, 100), directory(1, 100), directory(2, 100)]);
  const levels = [
    write(tiers, 1, 60),
    write(tiers, 2, 60),
    write(tiers, 3, 40),
    write(tiers, 4, 10, { request: { level: -1 } }),
    write(tiers, 5, 10, { request: { level: 9 } }),
    write(tiers, 6, 10, { request: { mediumType: "SSD" } }),
    write(tiers, 7, 10, { request: { mediumType: "NVME", level: 1 } }),
    write(tiers, 8, 60, { request: { level: 1 } }),
  ].map((entry) => entry.directory);
  assert.deepEqual(levels, [0, 1, 0, 2, 2, 1, 1, 2]);
});

test("a directory with room for the whole block is preferred to a higher tier without it", () => {
  const tiers = new StorageTiers([directory(0, 100), directory(1, 100)]);
  write(tiers, 1, 50);
  assert.equal(write(tiers, 2, 0, { request: { expectedBytes: 80 } }).directory, 1);
  assert.equal(write(tiers, 3, 0, { request: { expectedBytes: 30 } }).directory, 0);
});

test("full tiers evict the coldest block, wherever it lies", () => {
  const tiers = new StorageTiers([directory(0, 100), directory(1, 100)]);
  const [upper] = [write(tiers, 1, 100), write(tiers, 2, 100)];
  read(tiers, upper);
  const placement = tiers.reserve(50, 0, -Infinity);
  assert.ok(placement?.kind === "placed");
  assert.deepEqual([placement.directory, placement.victims.map((one) => one.id)], [1, [id(2)]]);
});

test("where blocks are synced, an only copy leaves the disks neither when hot nor for room", () => {
  const tiers = new StorageTiers([directory(0, 100), directory(1, 30), directory(2, 100)]);
  const moves = new TierMoves(tiers, { ...POLICY, isSynced: true });
  const onHdd = (n: number) => write(tiers, n, 20, { isPersisted: false, request: { level: 2 } });
  const [only, persisted] = [onHdd(1), onHdd(2), onHdd(3)];
  read(tiers, only, 2);
  read(tiers, persisted, 2);
  const asking = moves.next({ nowMs: 0, askBeforeMs: 0 });
  assert.deepEqual(asking, { kind: "asking", blocks: [persisted, only] });
  tiers.noteExpendable(persisted, 0);
  tiers.noteNeeded(only, 0);
  assert.deepEqual(settle(tiers, moves), [2, 1]);
  assert.deepEqual([persisted.directory, only.directory], [0, 1]);

  read(tiers, only, 2);
  assert.equal(moves.next({ nowMs: 0, askBeforeMs: 0 }), null);
  assert.equal(moves.forSpace(100, [2], now()), null);
  assert.equal(new TierMoves(tiers, POLICY).forSpace(100, [2], now())?.placement.directory, 0);
});

test("a tier above its high watermark is emptied to the low one, its coldest blocks first", () => {
  const tiers = new StorageTiers([directory(0, 100), directory(1, 1000)]);
  const moves = new TierMoves(tiers, POLICY);
  const entries = Array.from({ length: 9 }, (_, n) => write(tiers, n, 10));
  assert.deepEqual(settle(tiers, moves), []);
  entries.push(write(tiers, 9, 10, { isPersisted: false }));
  read(tiers, entries[0] ?? assert.fail());
  tiers.setPinned(pinList(new Set([fileIdOfBlock(id(2))])), 0, 0);
  assert.deepEqual(settle(tiers, moves), [1, 3, 4, 5, 6]);
  assert.equal(tiers.quotas.usageOf(0).usedBytes, 50);
});

test("blocks move down into a full tier only in place of colder ones", () => {
  const tiers = new StorageTiers([directory(0, 100), directory(1, 100)]);
  const moves = new TierMoves(tiers, POLICY);
  for (const n of [1, 2]) write(tiers, n, 50, { request: { level: 1 } });
  for (const n of [3, 4]) write(tiers, n, 50);
  read(tiers, tiers.get(id(2)) ?? assert.fail());
  assert.deepEqual(settle(tiers, moves), [3]);
  assert.deepEqual([...tiers.ids()], [id(2), id(3), id(4)]);
});

test("a block that is read twice moves up; cold blocks make room for it", () => {
  const tiers = new StorageTiers([directory(0, 100), directory(1, 1000)]);
  const moves = new TierMoves(tiers, POLICY);
  for (const n of [1, 2, 3, 4]) write(tiers, n, 20, { isPersisted: false });
  const low = write(tiers, 5, 30, { request: { level: 1 } });
  read(tiers, low);
  assert.deepEqual(settle(tiers, moves), []);
  read(tiers, low);
  assert.deepEqual(settle(tiers, moves), [1, 2, 5]);
  assert.equal(low.directory, 0);
  const still = new TierMoves(tiers, { ...POLICY, isPromoted: false });
  read(tiers, tiers.get(id(1)) ?? assert.fail(), 5);
  assert.deepEqual(settle(tiers, still), []);
});

test("blocks leave a closed directory, pinned ones, too", () => {
  const tiers = new StorageTiers([directory(0, 100), directory(0, 100), directory(1, 100)]);
  const moves = new TierMoves(tiers, POLICY);
  const entries = [1, 2, 3].map((n) => write(tiers, n, 60, { isPersisted: false }));
  tiers.setPinned(pinList(new Set([fileIdOfBlock(id(1))])), 0, 0);
  tiers.quotas.close(0);
  assert.deepEqual(settle(tiers, moves), []); // no other directory has space
  tiers.remove(entries[2] ?? assert.fail());
  tiers.quotas.release(2, 60);
  assert.deepEqual(settle(tiers, moves, 20_000), [1]);
  assert.equal(entries[0]?.directory, 2);
});

test("blocks leave a closed directory for a higher tier only when no other has room", () => {
  const tiers = new StorageTiers([directory(0, 200), directory(1, 200), directory(1, 100)]);
  const request = { level: 1 };
  const entries = [1, 2].map((n) => write(tiers, n, 60, { isPersisted: false, request }));
  write(tiers, 3, 60, { request });
  tiers.quotas.close(1);
  assert.deepEqual(settle(tiers, new TierMoves(tiers, POLICY)), [1, 2]);
  assert.deepEqual(
    entries.map((entry) => entry.directory),
    [2, 0],
  );
});

test("forRoom() moves blocks that may not be evicted to where there is room", () => {
  const tiers = new StorageTiers([directory(0, 100), directory(1, 100)]);
  const moves = new TierMoves(tiers, POLICY);
  for (const n of [1, 2]) write(tiers, n, 30, { isPersisted: false });
  write(tiers, 3, 60, { isPersisted: false });
  assert.equal(tiers.reserve(60, 0, -Infinity), null);
  const move = moves.forSpace(60, [0, 1], now());
  assert.ok(move !== null);
  carryOut(tiers, move);
  assert.equal(tiers.reserve(60, 0, -Infinity)?.kind, "placed");
  assert.equal(moves.forSpace(60, [0, 1], now()), null); // not enough space in all
});

type Step =
  | {
      readonly kind: "write";
      readonly container: number;
      readonly lengthBytes: number;
      readonly isPersisted: boolean;
      readonly level: number;
    }
  | { readonly kind: "read" | "hold" | "let go" | "remove" | "promote"; readonly container: number }
  | { readonly kind: "pin"; readonly containers: readonly number[] }
  | { readonly kind: "move" | "fail to move" }
  | { readonly kind: "close"; readonly directory: number };

const container = fc.integer({ min: 1, max: 15 });
const step: fc.Arbitrary<Step> = fc.oneof(
  fc.record({
    kind: fc.constant("write" as const),
    container,
    lengthBytes: fc.integer({ min: 1, max: 60 }),
    isPersisted: fc.boolean(),
    level: fc.integer({ min: -3, max: 3 }),
  }),
  fc.record({
    kind: fc.constantFrom(
      "read" as const,
      "hold" as const,
      "let go" as const,
      "remove" as const,
      "promote" as const,
    ),
    container,
  }),
  fc.record({
    kind: fc.constant("pin" as const),
    containers: fc.array(container, { maxLength: 4 }),
  }),
  fc.record({ kind: fc.constantFrom("move" as const, "move" as const, "fail to move" as const) }),
  fc.record({ kind: fc.constant("close" as const), directory: fc.nat(20) }),
);

test("after any steps and moves the quotas hold and balance, and no needed block is gone", async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.array(fc.integer({ min: 20, max: 100 }), { minLength: 1, maxLength: 2 }), {
        minLength: 1,
        maxLength: 3,
      }),
      fc.boolean(),
      fc.array(step, { maxLength: 80 }),
      (quotas, isLrfu, steps) => {
        const specs = quotas.flatMap((of, level) => of.map((bytes) => directory(level, bytes)));
        const order = isLrfu ? new LrfuOrder({ step: 0.25, attenuation: 2 }) : new LruOrder();
        const tiers = new StorageTiers(specs, () => order);
        const moves = new TierMoves(tiers, POLICY);
        const listed = new Map<BlockId, BlockEntry>();
        let pinned: readonly number[] = [];
        const evicted = (victims: readonly BlockEntry[]) => {
          for (const victim of victims) {
            assert.ok(victim.isExpendable && victim.users === 0 && !victim.isMoving);
            assert.ok(!pinned.some((n) => id(n) === victim.id));
            assert.ok(listed.delete(victim.id));
          }
        };
        for (const [at, action] of steps.entries()) {
          const nowMs = at * 10_000; // what could not move is tried again
          const entry = "container" in action ? listed.get(id(action.container)) : undefined;
          if (action.kind === "write" && entry === undefined) {
            const { lengthBytes, isPersisted, level } = action;
            const placement = tiers.reserve(lengthBytes, nowMs, -Infinity, { level });
            if (placement?.kind !== "placed") continue;
            evicted(placement.victims);
            const block = { id: id(action.container), directory: placement.directory, lengthBytes };
            listed.set(block.id, tiers.commit(block, lengthBytes, 0));
            if (isPersisted) tiers.noteExpendable(listed.get(block.id) ?? assert.fail(), nowMs);
          } else if (action.kind === "read" && entry !== undefined) read(tiers, entry);
          else if (action.kind === "hold" && entry !== undefined) tiers.use(entry);
          else if (action.kind === "let go" && entry !== undefined && entry.users > 0)
            tiers.leave(entry);
          else if (action.kind === "promote" && entry !== undefined) tiers.promote(entry);
          else if (action.kind === "remove" && entry?.users === 0) {
            tiers.remove(entry);
            tiers.quotas.release(entry.directory, entry.lengthBytes);
            listed.delete(entry.id);
          } else if (action.kind === "pin") {
            pinned = action.containers;
            tiers.setPinned(
              pinList(new Set(pinned.map((n) => fileIdOfBlock(id(n))))),
              nowMs,
              nowMs,
            );
          } else if (action.kind === "close") {
            const open = tiers.quotas.all.filter((index) => !tiers.quotas.isClosed(index));
            if (open.length > 1) tiers.quotas.close(open[action.directory % open.length] ?? 0);
          } else if (action.kind === "move" || action.kind === "fail to move") {
            const next = moves.next(now(nowMs));
            if (next?.kind !== "move") continue;
            const { directory: from, users } = next.entry;
            assert.equal(users, 0);
            assert.notEqual(next.placement.directory, from);
            assert.ok(!tiers.quotas.isClosed(next.placement.directory));
            evicted(next.placement.victims);
            if (action.kind === "move") carryOut(tiers, next);
            else {
              tiers.endMove(next.entry, null);
              tiers.quotas.release(next.placement.directory, next.entry.lengthBytes);
              moves.rest(next.entry, nowMs);
            }
          }
          for (const index of tiers.quotas.all) {
            const blocks = [...listed.values()].filter((one) => one.directory === index);
            const sum = blocks.reduce((all, { lengthBytes }) => all + lengthBytes, 0);
            assert.equal(tiers.quotas.chargedBytes(index), sum);
            assert.ok(sum <= tiers.quotas.quotaBytes(index));
          }
          assert.deepEqual(new Set(tiers.ids()), new Set(listed.keys()));
        }
      },
    ),
    { numRuns: 500 },
  );
});
