import assert from "node:assert/strict";
import { test } from "node:test";
import { isRockpoolError } from "../../base/common/errors.ts";
import type { InodeId } from "../../base/common/ids.ts";
import { MemoryKeyValueStore } from "../../base/kv/memory_kv.ts";
import { checkRows, INITIALIZE, Replica, through } from "../commands/state_fixture.ts";
import { createMasterState, type MasterState } from "../commands/state_machine.ts";
import { at, CREATE_FILE } from "../namespace/master_fixture.ts";
import type { CommandOf } from "./command.ts";
import type { FileInode } from "./inode.ts";
import {
  checkNumbers,
  copiesMax,
  copiesMin,
  filesWithCopies,
  isHeld,
} from "./replication_index.ts";

const INDEX_KEYS = { start: Uint8Array.of(0xf3), end: Uint8Array.of(0xf6) };
const SLICE_ROWS = 250;

function create(name: string, replicationMin: number, replicationMax = -1) {
  const path = at(`/${name}`);
  return { ...CREATE_FILE, kind: "createFile", path, replicationMin, replicationMax } as const;
}

const CHANGE: Omit<CommandOf<"setAttribute">, "ids"> = {
  kind: "setAttribute",
  ...{ owner: null, group: null, mode: null, isPinned: null, isPersisted: null },
  ...{ replicationMin: null, replicationMax: null, ttlMs: null, ttlAction: null },
};

function idOf({ state }: Replica, name: string): InodeId {
  const id = state.view.walk(at(`/${name}`)).inodes.at(-1)?.id;
  assert.ok(id !== undefined);
  return id;
}

/** A namespace larger than one slice, in which every fifth file has a number of copies. */
function used(): Replica {
  const replica = new Replica();
  replica.run(INITIALIZE);
  for (let number = 0; number < 600; number++)
    replica.run(create(`f${number}`, number % 5 === 0 ? 2 : 0, number % 25 === 0 ? 3 : -1));
  return replica;
}

/** The state that another process would read from the same store. */
function reopened({ store }: Replica): MasterState {
  return createMasterState({ store, onBlocksRemoved: () => {} });
}

function fillAll(state: MasterState): number {
  let slices = 1;
  while (!state.extendIndexes(SLICE_ROWS)) slices++;
  return slices;
}

test("the index is updated when files are created, changed and removed", () => {
  const replica = new Replica();
  replica.run(INITIALIZE);
  for (const command of [create("a", 2), create("b", 0), create("c", 0, 1)]) replica.run(command);
  const [a, b, c] = ["a", "b", "c"].map((name) => idOf(replica, name)) as [
    InodeId,
    InodeId,
    InodeId,
  ];
  const found = () => replica.state.view.filesWithCopies(null, 9);
  const held = { fileId: a, isHeld: true };
  assert.deepEqual(found(), [held, { fileId: c, isHeld: false }]);
  replica.run({ ...CHANGE, ids: [b, c], replicationMin: 1 });
  assert.deepEqual(found(), [held, { fileId: b, isHeld: true }, { fileId: c, isHeld: true }]);
  assert.deepEqual(replica.state.view.filesWithCopies(a, 1), [{ fileId: b, isHeld: true }]);
  replica.run({ ...CHANGE, ids: [b], replicationMin: 0 });
  replica.run({ kind: "remove", path: at("/a"), isRecursive: false, isAlluxioOnly: true });
  assert.deepEqual(found(), [{ fileId: c, isHeld: true }]);
  checkRows(replica);
});

test("a store without an index gets one in slices, while it is being changed", () => {
  const replica = used();
  const { store } = replica;
  const { index } = replica.state.stateMachine.position();
  store.transact((rows) => {
    for (const { key } of [...rows.range(INDEX_KEYS)]) rows.remove(key);
  });
  const state = reopened(replica);
  // Change an inode of the first slice and one after it, and add a new one.
  for (let slices = 0; slices < 2; slices++) assert.equal(state.extendIndexes(SLICE_ROWS), false);
  const writer = used();
  for (const name of ["f0", "f595"])
    writer.run({ ...CHANGE, ids: [idOf(writer, name)], replicationMin: 0, replicationMax: -1 });
  writer.run(create("late", 1));
  state.stateMachine.apply(writer.log.slice(index), through(index + 3));
  assert.ok(fillAll(state) > 1);
  checkRows({ store, state });
  assert.deepEqual(state.view.filesWithCopies(null, 999).length, 600 / 5 - 2 + 1);
  assert.equal(reopened(replica).extendIndexes(SLICE_ROWS), true, "it is whole from now on");
});

test("an index that another build did not update is rebuilt, without removed files", () => {
  const replica = used();
  const { store } = replica;
  const before = [...store.range(INDEX_KEYS)];
  const gone = idOf(replica, "f5");
  replica.run({ kind: "remove", path: at("/f5"), isRecursive: false, isAlluxioOnly: true });
  replica.run(create("new", 3));
  // A build that does not know these rows leaves them in this state.
  store.transact((rows) => {
    for (const { key } of [...rows.range(INDEX_KEYS)]) rows.remove(key);
    for (const { key, value } of before) rows.put(key, value);
  });
  assert.ok(filesWithCopies(store, null, 999).some(({ fileId }) => fileId === gone));
  const state = reopened(replica);
  assert.equal(state.extendIndexes(SLICE_ROWS), false);
  fillAll(state);
  assert.ok(!filesWithCopies(store, null, 999).some(({ fileId }) => fileId === gone));
  checkRows(replica);
});

test("a new store has a complete index at once, also after a restart", () => {
  const state = createMasterState({ store: new MemoryKeyValueStore(), onBlocksRemoved: () => {} });
  assert.equal(state.extendIndexes(SLICE_ROWS), true);
  state.stateMachine.apply([], through(7));
  const again = createMasterState({ store: state.store, onBlocksRemoved: () => {} });
  assert.equal(again.extendIndexes(SLICE_ROWS), true);
});

test("onCopiesWanted() reports changed files that are complete and have a number of copies", () => {
  const replica = new Replica();
  const told: InodeId[] = [];
  replica.run(INITIALIZE);
  replica.state.onCopiesWanted((fileIds) => told.push(...fileIds));
  replica.run(create("a", 1));
  replica.run(create("b", 0));
  assert.deepEqual(told, [], "they are being written");
  for (const name of ["a", "b"])
    replica.run({
      ...{ kind: "completeFile", path: at(`/${name}`), ufsLengthBytes: null },
      ...{ isAsyncPersist: false, contentHash: "" },
    });
  const [a, b] = [idOf(replica, "a"), idOf(replica, "b")];
  assert.deepEqual(told, [a]);
  replica.run({ ...CHANGE, ids: [b], isPinned: true });
  assert.deepEqual(told, [a, b]);
});

test("a pinned file has a minimum of one copy, and its maximum is never lower", () => {
  const file = (isPinned: boolean, replicationMin: number, replicationMax: number) =>
    ({ kind: "file", isPinned, replicationMin, replicationMax }) as FileInode;
  const numbers = (one: FileInode) => [copiesMin(one), copiesMax(one), isHeld(one)];
  assert.deepEqual(numbers(file(false, 0, -1)), [0, Infinity, false]);
  assert.deepEqual(numbers(file(true, 0, 0)), [1, 1, true]);
  assert.deepEqual(numbers(file(false, 3, 2)), [3, 3, true]);
  assert.deepEqual(numbers(file(true, 0, 4)), [1, 4, true]);
});

test("checkNumbers() refuses a minimum above the maximum, whichever of them is new", () => {
  const file = { replicationMin: 2, replicationMax: 3 };
  const refused = (replicationMin: number | null, replicationMax: number | null) => {
    try {
      checkNumbers(file, { replicationMin, replicationMax });
      return false;
    } catch (error) {
      return isRockpoolError(error, "INVALID_ARGUMENT");
    }
  };
  assert.deepEqual(
    [refused(null, 1), refused(4, null), refused(-1, null), refused(0, -2)],
    [true, true, true, true],
  );
  assert.deepEqual(
    [refused(null, null), refused(4, -1), refused(null, 2), refused(0, 0)],
    [false, false, false, false],
  );
});
