/**
 * For tests: the state machine without a journal; tests apply the entries.
 * @module
 */

import assert from "node:assert/strict";
import { type BlockId, type InodeId, ROOT_INODE_ID } from "../../base/common/ids.ts";
import type { Path } from "../../base/common/path.ts";
import type { KeyValueReader, KeyValueStore } from "../../base/kv/kv.ts";
import { MemoryKeyValueStore } from "../../base/kv/memory_kv.ts";
import type { CommittedEntry } from "../../consensus/journal/api/journal_system.ts";
import type { StatePosition } from "../../consensus/raft/messages.ts";
import { type Command, type CommandOf, encodeEntry } from "../model/command.ts";
import { type Inode, inodeRow, NO_PARENT } from "../model/inode.ts";
import { targetOf } from "../model/inode_tree.ts";
import { allLeases } from "../model/lease.ts";
import { asksForCopies } from "../model/replication_index.ts";
import { idOfKey, TABLE } from "../model/row_keys.ts";
import { ttlEndOf, ttlEnds } from "../model/ttl_index.ts";
import { ownUsage, type Usage, usageBelow, usageOfUser } from "../model/usage_index.ts";
import { ROOT_USER } from "../namespace/master_fixture.ts";
import type { ApplyResult } from "./apply.ts";
import { createMasterState, type MasterState } from "./state_machine.ts";

export const INITIALIZE: CommandOf<"initializeNamespace"> = {
  kind: "initializeNamespace",
  rootOwner: "root",
  rootGroup: "root",
  rootMode: 0o755,
  rootUfsUri: "/ufs",
  isRootReadOnly: false,
  isRootShared: true,
  clusterId: "c",
};

export function mountCommand(path: string, ufsUri: string): CommandOf<"mount"> {
  return {
    ...{ kind: "mount", path: path as Path, ufsUri, isReadOnly: false, isShared: false },
    ...{ properties: [], isRemount: false, owner: "o", group: "g", mode: 0o750 },
  };
}

export class Replica {
  readonly store: KeyValueStore;
  readonly state: MasterState;
  readonly log: CommittedEntry[] = [];
  readonly removedBlocks: BlockId[] = [];
  #waitedMs = 1000;

  constructor(store: KeyValueStore = new MemoryKeyValueStore()) {
    this.store = store;
    this.state = createMasterState({
      store: this.store,
      options: { dedupeEntriesMax: 5, inodeCacheEntriesMax: 3, countedAtOnce: 2 },
      onBlocksRemoved: (ids) => this.removedBlocks.push(...ids),
    });
  }

  /** Lets time pass before the next command. */
  waitMs(ms: number): void {
    this.#waitedMs += ms;
  }

  run(command: Command, low: bigint | null = null, principal = ROOT_USER): ApplyResult {
    const index = this.state.stateMachine.position().index + 1;
    const payload = encodeEntry({
      timeMs: this.#waitedMs + index,
      operationId: low === null ? null : { high: 0n, low },
      principal,
      command,
    });
    const entry = { index, term: 1, payload };
    this.log.push(entry);
    const [result] = this.state.stateMachine.apply([entry], through(index));
    assert.ok(result !== undefined);
    return result;
  }

  /** All rows, after what quotas limit has been counted. */
  dump(): string[] {
    if (this.state.view.restoring() === null) while (!this.state.extendUsage(7));
    const rows = this.store.range({ start: Uint8Array.of(0), end: Uint8Array.of(255) });
    return [...rows].map(
      ({ key, value }) =>
        `${Buffer.from(key).toString("hex")} ${Buffer.from(value).toString("hex")}`,
    );
  }
}

/** A log position without a membership change. */
export function through(index: number, term = 1): StatePosition {
  return { index, term, membership: null };
}

export function withoutState(dump: readonly string[]): string[] {
  return dump.filter((row) => !/^(0a|f0|f2|f4|fb) /.test(row));
}

/** Asserts the invariants of the rows. */
export function checkRows({ store, state }: Pick<Replica, "store" | "state">): void {
  const { view } = state;
  const inodes = new Map<InodeId, Inode>();
  const range = (table: number) =>
    store.range({ start: Uint8Array.of(table), end: Uint8Array.of(table + 1) });
  for (const { key, value } of range(TABLE.inode)) {
    const inode = inodeRow.decode(value);
    assert.equal(idOfKey(key), inode.id);
    inodes.set(inode.id, inode);
    assert.deepEqual(view.inode(inode.id), inode, "the cache shows the rows");
  }
  const removed = new Set(view.reclaimable(10_000));
  for (const { fileId } of allLeases(view)) removed.add(fileId);
  for (const { row } of view.intents(0, 10_000)) {
    if (row.refusal !== null) continue;
    if (row.action.kind === "removeKnown") removed.add(row.action.directoryId);
    if (row.action.kind === "renameOver") removed.add(row.action.replacedId);
  }
  for (const inode of inodes.values()) {
    if (inode.kind === "directory")
      assert.equal(view.children(inode.id, null, 10_000).length, inode.childCount);
    if (inode.id === ROOT_INODE_ID) continue;
    if (inode.parentId === NO_PARENT) {
      assert.ok(removed.has(inode.id), "a detached inode waits to be freed");
      continue;
    }
    assert.equal(view.childId(inode.parentId, inode.name), inode.id);
    const parent = inodes.get(inode.parentId);
    assert.ok(parent !== undefined);
    const path = view.pathOf(inode.id);
    if (path === null) continue;
    if (view.mounts().isMountPoint(path)) assert.ok(inode.isInUfs, "a mounted folder is there");
    else if (inode.isInUfs)
      assert.ok(parent.isInUfs, "what is in the under store has its parent there");
  }
  for (const { path } of view.mounts().rows)
    assert.equal(targetOf(view.walk(path as Path))?.kind, "directory", "a mount has its directory");
  const pinned = [...inodes.values()].filter(
    ({ kind, isPinned, parentId }) => kind === "file" && isPinned && parentId !== NO_PARENT,
  );
  assert.deepEqual(
    view.pinnedFiles(null, 10_000),
    pinned.map(({ id }) => id),
  );
  const asking = [...inodes.values()].filter(asksForCopies);
  assert.deepEqual(
    view.filesWithCopies(null, 10_000),
    asking.map(({ id, replicationMin }) => ({ fileId: id, isHeld: replicationMin > 0 })),
  );
  for (const { key } of range(TABLE.dentry)) assert.ok(key.length > 9);
  for (const { key } of range(TABLE.block)) {
    const id = idOfKey(key) as BlockId;
    const file = inodes.get((id | 0xffffffn) as bigint as InodeId);
    assert.ok(file?.kind === "file" && !file.isCompleted, "block rows are of files being written");
  }
  const files = [...inodes.values()].filter((inode) => inode.kind === "file");
  for (const file of files)
    if (file.persistence === "PERSISTED" || !file.isCompleted)
      assert.deepEqual(
        file.lostSequences,
        [],
        "clients find blocks in the under store by sequence",
      );
  const moves = files.flatMap(({ id, formerId }) => (formerId === null ? [] : [[formerId, id]]));
  assert.equal([...range(TABLE.moved)].length, moves.length);
  for (const [from, to] of moves) assert.equal(view.currentId(from as InodeId), to);
  for (const { fileId } of view.persistRows(null, 10_000))
    assert.equal(inodes.get(fileId)?.persistence, "TO_BE_PERSISTED");
  checkTtlIndex(store);
  checkUsage(store, state);
}

/** Asserts that the sums for quotas are those of the inodes, or less while they are counted. */
export function checkUsage(store: KeyValueReader, state: MasterState): void {
  if (!state.hasQuotas()) return;
  const rows = store.range({ start: Uint8Array.of(TABLE.inode), end: Uint8Array.of(TABLE.dentry) });
  const inodes = new Map(
    [...rows].map(({ key, value }) => [idOfKey(key) as InodeId, inodeRow.decode(value)]),
  );
  const below = new Map<InodeId, Usage>();
  const owned = new Map<string, Usage>();
  const plus = (one: Usage | undefined, { bytes, files, directories }: Usage): Usage => ({
    bytes: (one?.bytes ?? 0n) + bytes,
    files: (one?.files ?? 0) + files,
    directories: (one?.directories ?? 0) + directories,
  });
  for (const inode of inodes.values()) {
    const own = ownUsage(inode);
    owned.set(inode.owner, plus(owned.get(inode.owner), own));
    for (let at = inode.parentId; at !== NO_PARENT; at = inodes.get(at)?.parentId ?? NO_PARENT)
      below.set(at, plus(below.get(at), own));
  }
  const nothing = plus(undefined, { bytes: 0n, files: 0, directories: 0 });
  const check = (found: Usage, whole: Usage) => {
    if (state.isUsageCounted()) assert.deepEqual(found, whole);
    else
      assert.ok(
        found.bytes <= whole.bytes &&
          found.files <= whole.files &&
          found.directories <= whole.directories,
      );
  };
  for (const { id, kind } of inodes.values())
    if (kind === "directory") check(usageBelow(store, id), below.get(id) ?? nothing);
  for (const [user, usage] of owned) check(usageOfUser(store, user), usage);
}

/** Asserts that the TTL index contains exactly the inodes whose TTL ends, in order of the ends. */
export function checkTtlIndex(store: KeyValueReader): void {
  const rows = store.range({ start: Uint8Array.of(TABLE.inode), end: Uint8Array.of(TABLE.dentry) });
  const expected = [...rows].flatMap(({ value }) => {
    const inode = inodeRow.decode(value);
    const endMs = ttlEndOf(inode);
    return endMs === null ? [] : [{ endMs, id: inode.id }];
  });
  expected.sort((one, other) => one.endMs - other.endMs || (one.id < other.id ? -1 : 1));
  assert.deepEqual(ttlEnds(store, { throughMs: 2 ** 53, after: null, limit: 10_000 }), expected);
}
