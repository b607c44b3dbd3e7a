import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { type BlockId, containerIdOf, type InodeId, sequenceOf } from "../../base/common/ids.ts";
import type { Path } from "../../base/common/path.ts";
import type { ApplyResult } from "../commands/apply.ts";
import { checkRows, INITIALIZE, Replica, through } from "../commands/state_fixture.ts";
import { CREATE_FILE } from "../namespace/master_fixture.ts";
import type { CommandOf } from "./command.ts";
import { heldBlock } from "./edits/revisions.ts";
import { blockIdsOf, blockIndexIn, LOST_SEQUENCES_MAX } from "./file_blocks.ts";
import type { FileInode } from "./inode.ts";
import { lastOf } from "./inode_tree.ts";

const F = "/f" as Path;
const COMPLETE: Omit<CommandOf<"completeFile">, "path"> = {
  kind: "completeFile",
  ufsLengthBytes: null,
  isAsyncPersist: false,
  contentHash: "",
};

function statusOf(result: ApplyResult): string {
  return result.isOk ? "ok" : result.status;
}

/**
 * A client that writes one file and may lose answers to its requests for blocks, and its workers.
 */
class Writer {
  readonly replica = new Replica();
  /** Copies on workers, by block: the index of the content's block, and its length. */
  readonly copies = new Map<BlockId, { readonly content: number; readonly lengthBytes: number }>();
  readonly lost: BlockId[] = [];
  readonly #createdId: InodeId;
  #removedCount = 0;

  constructor() {
    this.replica.run(INITIALIZE);
    const created = this.replica.run({ ...CREATE_FILE, kind: "createFile", path: F }, 1n);
    assert.ok(created.isOk && created.value.kind === "inode");
    this.#createdId = created.value.id;
  }

  file(): FileInode {
    const file = lastOf(this.replica.state.view.walk(F));
    assert.ok(file.kind === "file");
    return file;
  }

  newBlock(low: bigint | null = null): BlockId {
    const result = this.replica.run({ kind: "newBlock", path: F }, low);
    assert.ok(result.isOk && result.value.kind === "block");
    return result.value.blockId as bigint as BlockId;
  }

  lose(): void {
    this.lost.push(this.newBlock());
  }

  /**
   * A worker stores a block and reports it to the master, whose answer decides whether it keeps the
   * copy.
   */
  commit(blockId: BlockId, content: number, lengthBytes: number): string {
    const status = statusOf(this.replica.run({ kind: "commitBlock", blockId, lengthBytes }));
    if (status === "ok") this.copies.set(blockId, { content, lengthBytes });
    this.settle();
    return status;
  }

  complete(options: Partial<typeof COMPLETE> = {}): string {
    const status = statusOf(this.replica.run({ ...COMPLETE, path: F, ...options }));
    this.settle();
    return status;
  }

  /** A worker writes the file to the under store, and the leader renames it to its final name. */
  persist(refusal: string | null = null): void {
    const { replica } = this;
    for (const { fileId, row } of replica.state.view.persistRows(null, 9)) {
      if (row.state !== "waiting") continue;
      replica.run({
        kind: "filePersisted",
        fileId,
        lengthBytes: this.file().lengthBytes,
        ufsFingerprint: "w",
        tempUfsPath: row.tempUfsPath,
      });
    }
    const outcomes = replica.state.view
      .intents(0, 9)
      .map(({ id }) => ({ id, refusal, ufsFingerprint: "f" }));
    replica.run({ kind: "intentsDone", outcomes });
    this.settle();
  }

  /**
   * Deletes the copies of removed blocks, then checks that each block of the file has the right
   * content.
   */
  settle(): void {
    checkRows(this.replica);
    const { removedBlocks } = this.replica;
    for (const id of removedBlocks.slice(this.#removedCount)) this.copies.delete(id);
    // Removed block ids are never reused, since a worker deletes its copies only later.
    const ids = blockIdsOf(this.file());
    for (const id of removedBlocks) assert.ok(!ids.includes(id), "a dropped block's id is reused");
    this.#removedCount = removedBlocks.length;
    const file = this.file();
    assert.equal(this.replica.state.view.currentId(this.#createdId), file.id);
    if (!file.isCompleted) return;
    assert.equal(ids.length, Math.ceil(file.lengthBytes / file.blockSizeBytes));
    for (const [index, id] of ids.entries()) {
      assert.equal(blockIndexIn(file, id), index);
      const copy = this.copies.get(id);
      if (copy === undefined) continue;
      assert.equal(copy.content, index, "a copy has the bytes of its place");
      assert.equal(copy.lengthBytes, heldBlock(file, id)?.lengthBytes);
      if (file.persistence === "PERSISTED") assert.equal(sequenceOf(id), index);
    }
  }

  assertReplays(): void {
    const { log, store } = this.replica;
    const other = new Replica();
    other.state.stateMachine.apply(log, through(log.length));
    assert.deepEqual(other.dump(), this.replica.dump());
    assert.deepEqual(other.removedBlocks, this.replica.removedBlocks);
    assert.ok(store.get(Uint8Array.of(10)) !== undefined);
  }
}

const sequencesOf = (file: FileInode) => blockIdsOf(file).map(sequenceOf);

/**
 * Writes blocks of 100 bytes, the last of 30. `lostBefore` says how many numbers are lost before
 * each.
 */
function write(lostBefore: readonly number[]): Writer {
  const writer = new Writer();
  for (const [content, lostCount] of lostBefore.entries()) {
    for (let left = lostCount; left > 0; left--) writer.lose();
    const length = content === lostBefore.length - 1 ? 30 : 100;
    assert.equal(writer.commit(writer.newBlock(), content, length), "ok");
  }
  return writer;
}

const GAPS = {
  none: [[0, 0, 0], [0, 1, 2], []],
  start: [[1, 0, 0], [1, 2, 3], [0]],
  middle: [
    [0, 2, 0],
    [0, 3, 4],
    [1, 2],
  ],
  end: [[0, 0, 1], [0, 1, 3], [2]],
  everywhere: [
    [1, 1, 2],
    [1, 3, 6],
    [0, 2, 4, 5],
  ],
} as const;

for (const [where, [lostBefore, sequences, lost]] of Object.entries(GAPS)) {
  test(`a file that lost numbers at its ${where} has its blocks in order, and late copies are refused`, () => {
    const writer = write(lostBefore);
    writer.lose(); // after the last block: not part of the file, and no gap
    assert.equal(writer.complete(), "ok");
    const file = writer.file();
    assert.equal(file.lengthBytes, 230);
    assert.deepEqual(sequencesOf(file), sequences);
    assert.deepEqual(file.lostSequences, lost);
    for (const id of writer.lost) assert.equal(writer.commit(id, 9, 100), "NOT_FOUND");
    const [first] = blockIdsOf(file) as [BlockId];
    assert.equal(writer.commit(first, 0, 100), "ok"); // from another worker
    assert.equal(writer.commit(first, 0, 99), "INVALID_ARGUMENT");
    writer.assertReplays();
    writer.replica.run({ kind: "remove", path: F, isRecursive: false, isAlluxioOnly: false });
    assert.deepEqual(writer.replica.removedBlocks.map(sequenceOf), sequences);
  });

  test(`a file that lost numbers at its ${where} is persisted under ids without gaps`, () => {
    const writer = write(lostBefore);
    const before = writer.file();
    assert.equal(writer.complete({ isAsyncPersist: true }), "ok");
    assert.deepEqual(sequencesOf(writer.file()), sequences);
    writer.persist();
    const after = writer.file();
    assert.equal(after.persistence, "PERSISTED");
    assert.deepEqual(sequencesOf(after), [0, 1, 2]);
    const isMoved = lost.length > 0;
    assert.equal(after.id !== before.id, isMoved);
    assert.equal(writer.copies.size, isMoved ? 0 : 3);
    assert.equal(writer.replica.state.view.persistRow(before.id), null);
    // The content of a cached block equals the under store's at the same offset.
    assert.equal(writer.commit(blockIdsOf(after)[1] as BlockId, 1, 100), "ok");
    for (const id of writer.lost) assert.equal(writer.commit(id, 9, 100), "NOT_FOUND");
    writer.assertReplays();
    writer.replica.run({ kind: "remove", path: F, isRecursive: false, isAlluxioOnly: true });
    assert.equal([...writer.replica.dump()].filter((row) => row.startsWith("0c")).length, 0);
  });

  test(`a CACHE_THROUGH file with numbers lost at its ${where} has no wrong copies`, () => {
    const writer = write(lostBefore);
    const before = writer.file();
    assert.equal(writer.complete({ ufsLengthBytes: 230 }), "ok");
    const after = writer.file();
    assert.deepEqual(sequencesOf(after), [0, 1, 2]);
    // If only the number before the last block was lost, the earlier ones are valid and no copy has
    // a wrong id.
    const keepsId = lost.length === 0 || where === "end";
    assert.equal(after.id === before.id, keepsId);
    assert.equal(writer.copies.size, keepsId ? 3 - lost.length : 0);
    for (const id of writer.lost) assert.notEqual(writer.commit(id, 9, 100), "ok");
    writer.assertReplays();
  });
}

test("a CACHE_THROUGH file with only its first blocks cached keeps them and its id", () => {
  const writer = write([0, 0]);
  const unfinished = writer.newBlock(); // then the worker failed, and the client asked for no more
  const before = writer.file();
  assert.equal(writer.commit(blockIdsOf(before)[1] as BlockId, 1, 30), "ok");
  assert.equal(writer.complete({ ufsLengthBytes: 430 }), "ok");
  // Block 1 is too short for a file of this length, so the content under its id is wrong.
  assert.notEqual(writer.file().id, before.id);

  const other = new Writer();
  assert.equal(other.commit(other.newBlock(), 0, 100), "ok");
  const late = other.newBlock();
  const { id } = other.file();
  assert.equal(other.complete({ ufsLengthBytes: 230 }), "ok");
  assert.equal(other.file().id, id);
  assert.equal(other.copies.size, 1);
  assert.equal(other.commit(late, 1, 40), "INVALID_ARGUMENT");
  assert.equal(other.commit(late, 1, 100), "ok");
  assert.equal(writer.commit(unfinished, 2, 100), "NOT_FOUND");
});

test("a CACHE_THROUGH file whose client has left out the first bytes keeps no copies", () => {
  const writer = new Writer();
  writer.replica.run({ kind: "adoptRules", rules: 11 });
  assert.equal(writer.commit(writer.newBlock(), 1, 100), "ok");
  assert.equal(writer.commit(writer.newBlock(), 2, 100), "ok");
  assert.equal(writer.complete({ ufsLengthBytes: 300 }), "ok");
  assert.equal(writer.copies.size, 0);
  writer.assertReplays();
});

for (const rules of [0, 11])
  test(`rules ${rules}: the first blocks of a file whose caching has ended may be shifted`, () => {
    const writer = new Writer();
    writer.replica.run({ kind: "adoptRules", rules });
    const { id } = writer.file();
    // Under rules 0 the fixture would refuse a shifted copy that stays.
    assert.equal(writer.commit(writer.newBlock(), rules === 11 ? 1 : 0, 100), "ok");
    writer.newBlock();
    assert.equal(writer.complete({ ufsLengthBytes: 330 }), "ok");
    assert.deepEqual(
      [writer.copies.size, writer.file().id === id],
      rules === 0 ? [1, true] : [0, false],
    );
    writer.assertReplays();
  });

for (const [rules, isLost, secondBytes, keepsId] of [
  [11, false, null, true],
  [11, false, 100, true],
  [11, false, 40, false],
  [11, true, null, false],
  [0, false, null, false],
] as const)
  test(`the number of the last block shows that none was lost: ${[rules, isLost, secondBytes]}`, () => {
    const writer = new Writer();
    writer.replica.run({ kind: "adoptRules", rules });
    const { id: fileId } = writer.file();
    writer.newBlock(); // no worker has room for it
    if (isLost) writer.lose();
    const second = writer.newBlock();
    if (secondBytes !== null) assert.equal(writer.commit(second, 1, secondBytes), "ok");
    writer.newBlock();
    const lastBlock = { blockId: writer.newBlock(), lengthBytes: 30 };
    const completion = { path: F, ufsLengthBytes: 330, isAsyncPersist: false, contentHash: "" };
    const command = { kind: "finishFile", fileId, completion, lastBlock, place: null } as const;
    assert.equal(statusOf(writer.replica.run(command)), "ok");
    writer.settle();
    assert.equal(writer.file().id === fileId, keepsId);
    assert.equal(writer.copies.size, secondBytes === 100 ? 1 : 0);
    writer.assertReplays();
  });

test("a late block whose number follows a lost one is refused", () => {
  const writer = new Writer();
  writer.lose();
  const first = writer.newBlock();
  assert.equal(writer.complete({ ufsLengthBytes: 200 }), "ok");
  assert.equal(writer.commit(first, 0, 100), "NOT_FOUND");
});

test("setAttribute() with isPersisted gives a file with gaps new ids without gaps", () => {
  const writer = write([1, 1]);
  assert.equal(writer.complete({ isAsyncPersist: true }), "ok");
  const before = writer.file();
  const vouch = (): ApplyResult =>
    writer.replica.run({
      kind: "setAttribute",
      ids: [before.id, before.id, 0n as InodeId],
      owner: null,
      group: null,
      mode: 0o600,
      isPinned: true,
      isPersisted: true,
      replicationMin: null,
      replicationMax: null,
      ttlMs: null,
      ttlAction: null,
    });
  assert.equal(statusOf(vouch()), "ok");
  writer.settle();
  const after = writer.file();
  assert.notEqual(after.id, before.id);
  assert.equal(after.mode, 0o600);
  assert.deepEqual(sequencesOf(after), [0, 1]);
  assert.deepEqual(writer.replica.state.view.pinnedFiles(null, 9), [after.id]);
  assert.deepEqual(writer.replica.state.view.persistRows(null, 9), []);
  // A persist task of the old id has no effect any more.
  writer.replica.run({
    kind: "filePersisted",
    fileId: before.id,
    lengthBytes: 130,
    ufsFingerprint: "",
    tempUfsPath: "/ufs/.rockpool.tmp.persist.x",
  });
  writer.persist();
  assert.equal(writer.file().id, after.id);
  writer.assertReplays();
});

test("a file with gaps moves also while it changes its mode or lies in a tree that was removed", () => {
  const writer = write([1, 0]);
  assert.equal(writer.complete({ isAsyncPersist: true }), "ok");
  const { replica } = writer;
  replica.run({ ...CREATE_FILE, kind: "createFile", path: "/d/x" as Path });
  replica.run({ kind: "rename", path: F, dstPath: "/d/f" as Path, isOverwrite: false });
  const [task] = replica.state.view.persistRows(null, 1);
  assert.ok(task !== undefined);
  replica.run({
    kind: "filePersisted",
    fileId: task.fileId,
    lengthBytes: 130,
    ufsFingerprint: "w",
    tempUfsPath: task.row.tempUfsPath,
  });
  const outcomes = replica.state.view
    .intents(0, 9)
    .map(({ id }) => ({ id, refusal: null, ufsFingerprint: "f" }));
  replica.run({ kind: "remove", path: "/d" as Path, isRecursive: true, isAlluxioOnly: false });
  replica.run({ kind: "intentsDone", outcomes });
  checkRows(replica);
  for (let left = 3; left > 0; left--) replica.run({ kind: "reclaim", inodesMax: 1 });
  checkRows(replica);
  assert.equal(replica.dump().filter((row) => /^(01ff|0c)/.test(row)).length, 0);
});

test("newBlock with an operation id gives the same block to a retry", () => {
  const writer = new Writer();
  const first = writer.newBlock(7n);
  assert.equal(writer.newBlock(7n), first);
  assert.notEqual(writer.newBlock(8n), first);
  assert.equal(writer.file().blockCount, 2);
});

test("a createFile that is repeated after its file got another id answers with the file", () => {
  const writer = write([1]);
  assert.equal(writer.complete({ ufsLengthBytes: 30 }), "ok");
  const again = writer.replica.run({ ...CREATE_FILE, kind: "createFile", path: F }, 1n);
  assert.ok(again.isOk && again.value.kind === "inode");
  assert.equal(writer.replica.state.view.currentId(again.value.id), writer.file().id);
});

test("completion is refused beyond a bound of lost numbers", () => {
  const writer = new Writer();
  for (let left = LOST_SEQUENCES_MAX; left >= 0; left--) writer.newBlock();
  const blockId = writer.newBlock();
  writer.replica.run({ kind: "commitBlock", blockId, lengthBytes: 5 });
  assert.equal(statusOf(writer.replica.run({ ...COMPLETE, path: F })), "INVALID_ARGUMENT");
});

test("blockIndexIn() is the inverse of blockIdsOf(), for any lost numbers", async () => {
  const writer = write([0]);
  await fc.assert(
    fc.property(fc.uniqueArray(fc.nat(12)), fc.nat(12), (numbers, blockCount) => {
      const lostSequences = numbers.sort((a, b) => a - b);
      const file: FileInode = { ...writer.file(), blockCount, lostSequences };
      const ids = blockIdsOf(file);
      assert.equal(ids.length, blockCount);
      const indexes = new Map(ids.map((id, index) => [id, index]));
      for (let sequence = 0; sequence < 30; sequence++) {
        const id = ((containerIdOf(file.id) << 24n) | BigInt(sequence)) as BlockId;
        assert.equal(blockIndexIn(file, id), indexes.get(id) ?? null);
        assert.equal(lostSequences.includes(sequence) && indexes.has(id), false);
      }
      assert.deepEqual(
        ids.map(sequenceOf),
        ids.map(sequenceOf).sort((a, b) => a - b),
      );
    }),
  );
});

test("no block gets wrong content after random losses and delays", async () => {
  const block = fc.record({
    lostCount: fc.nat(2),
    fate: fc.constantFrom("committed", "committed", "committed", "late", "never"),
  });
  const how = fc.constantFrom("MUST_CACHE", "ASYNC_THROUGH", "CACHE_THROUGH");
  await fc.assert(
    fc.property(
      fc.array(block, { maxLength: 5 }),
      how,
      fc.integer({ min: 1, max: 100 }),
      fc.boolean(),
      (blocks, writeType, lastBytes, isRefused) => {
        const writer = new Writer();
        const late: (() => void)[] = [];
        const isThrough = writeType === "CACHE_THROUGH";
        for (const [content, { lostCount, fate }] of blocks.entries()) {
          for (let left = lostCount; left > 0; left--) writer.lose();
          const id = writer.newBlock();
          const length = content === blocks.length - 1 ? lastBytes : 100;
          const commit = () => void writer.commit(id, content, length);
          // Only a client that also writes to the under store continues after a failed block.
          if (fate === "committed" || !isThrough) commit();
          else if (fate === "late") late.push(commit);
        }
        const lengthBytes = blocks.length === 0 ? 0 : (blocks.length - 1) * 100 + lastBytes;
        const completed = writer.complete({
          ufsLengthBytes: isThrough ? lengthBytes : null,
          isAsyncPersist: writeType === "ASYNC_THROUGH",
        });
        assert.equal(completed, "ok");
        assert.equal(writer.file().lengthBytes, lengthBytes);
        for (const commit of late) commit();
        if (writeType === "ASYNC_THROUGH") writer.persist(isRefused ? "no" : null);
        const ids = blockIdsOf(writer.file());
        // Nothing was written under a lost number, so the file may contain it; otherwise it must be
        // refused.
        for (const id of writer.lost)
          if (!ids.includes(id)) assert.equal(writer.commit(id, 99, 100), "NOT_FOUND");
        writer.settle();
        writer.assertReplays();
      },
    ),
    { numRuns: 300 },
  );
});

test("a streamed file does not keep blocks among which another stream may have written", () => {
  const writer = new Writer();
  writer.replica.run({ kind: "adoptRules", rules: 17 });
  writer.commit(writer.newBlock(), 99, 100);
  writer.commit(writer.newBlock(), 0, 100);
  const { id } = writer.file();
  assert.equal(writer.complete({ ufsLengthBytes: 100, isAsyncPersist: false }), "ok");
  assert.notEqual(writer.file().id, id);
});
