import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import type { InodeId } from "../../base/common/ids.ts";
import type { Path } from "../../base/common/path.ts";
import type { KeyValueStore } from "../../base/kv/kv.ts";
import { checkTtlIndex, INITIALIZE, Replica, through } from "../commands/state_fixture.ts";
import { createMasterState } from "../commands/state_machine.ts";
import { CREATE_DIRECTORY, CREATE_FILE } from "../namespace/master_fixture.ts";
import type { Command } from "./command.ts";
import { ttlEnds } from "./ttl_index.ts";

function create(name: string, ttlMs: number): Command {
  const path = `/${name}` as Path;
  return { ...CREATE_FILE, kind: "createFile", path, ttlMs, ttlAction: "DELETE" };
}

function removed(name: string): Command {
  return { kind: "remove", path: `/${name}` as Path, isRecursive: true, isAlluxioOnly: true };
}

/**
 * A store as a build without the index leaves it: without index rows, or (with `stale`) with
 * outdated ones.
 */
function asWithoutIndex(replica: Replica, stale: readonly Command[] | null): KeyValueStore {
  const { store } = replica;
  const index = { start: Uint8Array.of(0xf3), end: Uint8Array.of(0xf6) };
  const kept = stale === null ? [] : [...store.range(index)];
  for (const command of stale ?? []) replica.run(command);
  store.transact((transaction) => {
    for (const { key } of [...transaction.range(index)]) transaction.remove(key);
    for (const { key, value } of kept) transaction.put(key, value);
  });
  return store;
}

test("ttlEnds() lists TTLs that have ended, earliest first, page by page", () => {
  const replica = new Replica();
  replica.run(INITIALIZE);
  for (const [name, ttlMs] of [
    ["c", 300],
    ["a", 100],
    ["never", -1],
    ["b", 200],
  ] as const)
    replica.run(create(name, ttlMs));
  const { store, state } = replica;
  const names = (
    throughMs: number,
    limit = 10,
    after: { endMs: number; id: InodeId } | null = null,
  ) => ttlEnds(store, { throughMs, after, limit }).map(({ id }) => state.view.inode(id)?.name);
  assert.deepEqual(names(10_000), ["a", "b", "c"]);
  const [first, second] = ttlEnds(store, { throughMs: 10_000, after: null, limit: 2 });
  assert.ok(first !== undefined && second !== undefined);
  assert.equal(first.endMs, (state.view.inode(first.id)?.createdMs ?? 0) + 100);
  assert.deepEqual(names(first.endMs), ["a"]);
  assert.deepEqual(names(first.endMs - 1), []);
  assert.deepEqual(names(10_000, 10, second), ["c"]);
});

test("the index is rebuilt after a build without it changed the store", async () => {
  const life = fc.record({ isStale: fc.boolean(), rowsMax: fc.integer({ min: 1, max: 8 }) });
  await fc.assert(
    fc.property(life, fc.array(fc.nat(9), { maxLength: 12 }), ({ isStale, rowsMax }, changes) => {
      const replica = new Replica();
      replica.run(INITIALIZE);
      for (let i = 0; i < 10; i++) replica.run(create(`old-${i}`, i % 3 === 0 ? -1 : i));
      const meanwhile = [removed("old-1"), create("since", 50)];
      const store = asWithoutIndex(replica, isStale ? meanwhile : null);
      const other = new Replica(store);
      for (const i of changes) {
        other.state.extendIndexes(rowsMax);
        other.run(i % 2 === 0 ? removed(`old-${i}`) : create(`new-${i}`, 5));
      }
      // A restart does not start the rebuild again.
      const { state } = new Replica(store);
      while (!state.extendIndexes(rowsMax));
      checkTtlIndex(store);
      assert.ok(new Replica(store).state.extendIndexes(1), "it stays complete");
    }),
    { numRuns: 200 },
  );
});

test("a new store, and one that only this build wrote, need no rebuild", () => {
  const replica = new Replica();
  assert.ok(replica.state.extendIndexes(1));
  replica.run(INITIALIZE);
  replica.run({ ...CREATE_DIRECTORY, kind: "createDirectory", path: "/d" as Path, ttlMs: 5 });
  replica.state.stateMachine.apply([], through(9));
  const reopened = createMasterState({ store: replica.store, onBlocksRemoved: () => {} });
  assert.ok(reopened.extendIndexes(1));
  checkTtlIndex(replica.store);
});
