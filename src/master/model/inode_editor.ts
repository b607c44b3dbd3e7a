/**
 * Changes the tree of inodes inside one transaction.
 *
 * Pure. {@link NamespaceEditor} keeps changed inodes and the counters decoded until `flush`, so
 * that a batch of a thousand files in one directory writes that directory once.
 *
 * Invariants of the rows: a directory's childCount is the number of its entries; the inode of every
 * entry exists; the parent of an inode in the under store is there too, unless the inode is a mount
 * point.
 * @module
 */

import { type BlockId, fileIdOf, type InodeId, usableContainerId } from "../../base/common/ids.ts";
import { invariant } from "../../base/common/invariant.ts";
import type { KeyValueTransaction } from "../../base/kv/kv.ts";
import { type IdsRow, idsRow, type RestoreRow, restoreRow } from "./cluster_rows.ts";
import type { Command } from "./command.ts";
import { heldBlockIdsOf } from "./edits/revisions.ts";
import {
  type ApplyValue,
  type DirectoryInode,
  type FileInode,
  type Inode,
  inodeRow,
  isStored,
  lengthRow,
  type MountRow,
  mountRow,
  type PersistRow,
  persistRow,
  type StateRow,
  stateRow,
} from "./inode.ts";
import { EMPTY_STATE, type InodeOverlay, NamespaceView } from "./inode_tree.ts";
import {
  type HeldEntry,
  type IntentAction,
  type IntentRow,
  intentRow,
  ufsPathsOf,
} from "./intent.ts";
import type { MountTable } from "./mount_table.ts";
import { indexNode, succeeding, unindexNode } from "./node_index.ts";
import { withExtras } from "./posix/attributes.ts";
import {
  addToIndex,
  forgetName,
  isHardLinked,
  leadsToPrimary,
  removeFromIndex,
  withoutLinks,
} from "./posix/hard_links.ts";
import { FOLDER_QUOTAS, putQuota, type Quota } from "./quota.ts";
import { asksForCopies, forgetCopies, noteCopies } from "./replication_index.ts";
import {
  dentryKey,
  dentryValue,
  IDS_KEY,
  idKey,
  RESTORE_KEY,
  STATE_KEY,
  TABLE,
} from "./row_keys.ts";
import { SINCE } from "./rules.ts";
import type { TreeCache } from "./tree_cache.ts";
import { moveTtlEnd, ttlEndOf } from "./ttl_index.ts";
import { COUNT_ANEW, UsageEditor, type UsageProgress, usageProgressFor } from "./usage_index.ts";

const NO_QUOTA: Quota = { bytesMax: null, filesMax: null };

/** What is decoded already. */
type Decoded = {
  /** Must be told of each row that the transaction changes. */
  readonly tree: TreeCache;
  /** Inodes as they were before the transaction. */
  readonly inodes: Pick<InodeOverlay, "get">;
};

/** A change after which earlier answers of an under store may be wrong. */
export type StoreChange =
  | { readonly kind: "reserved"; readonly ufsPaths: readonly string[] }
  /** "evicted": it has left the namespace, but its store may keep it. */
  | { readonly kind: "changed" | "evicted"; readonly inode: Inode };

/** The effects of one transaction, for the parts of the master that follow them. */
export class Changes {
  /** Null for deleted ones. */
  readonly inodes = new Map<InodeId, Inode | null>();
  /** Inodes that have lost their names, as they were before. */
  readonly unlinked: Inode[] = [];
  /** Directories that the cluster has created, as opposed to loaded. */
  readonly newDirectories: InodeId[] = [];
  readonly removedBlocks: BlockId[] = [];
  readonly newIntents: number[] = [];
  readonly storeChanges: StoreChange[] = [];
  /** The commands that have changed the namespace. */
  readonly applied: Command[] = [];
  /** The results of held entries, by the id of their intent. */
  readonly committed: [number, ApplyValue][] = [];
}

function hasNewVersion(before: Inode, after: Inode): boolean {
  if (after.persistence !== "PERSISTED") return before.persistence === "PERSISTED";
  if (before.persistence !== "PERSISTED") return true;
  return after.kind === "file" && before.ufsFingerprint !== after.ufsFingerprint;
}

export class NamespaceEditor {
  readonly view: NamespaceView;
  readonly transaction: KeyValueTransaction;
  readonly changes = new Changes();
  readonly #tree: TreeCache;
  readonly #inodes = new Map<InodeId, Inode | null>();
  /** TTL ends of the inodes, as they were when their rows were read. */
  readonly #ttlEnds = new Map<InodeId, number>();
  #state: StateRow;
  #ids: IdsRow | null = null;
  #areIdsChanged = false;
  #usageProgress: UsageProgress;
  /** Null when no inode was counted yet. */
  #usage: UsageEditor | null = null;
  /** Whether there may be rows of quotas. */
  #mayHaveQuotas: boolean;
  #areQuotasChanged = false;

  constructor(transaction: KeyValueTransaction, usage: UsageProgress, { tree, inodes }: Decoded) {
    this.transaction = transaction;
    this.#tree = tree;
    this.#usageProgress = usage;
    this.#mayHaveQuotas = usage.step !== "none";
    if (usage.step === "fill" || usage.step === "done")
      this.#usage = new UsageEditor(
        transaction,
        (id) => this.view.inode(id),
        usage.step === "done" ? null : usage.nextId,
      );
    const loaded = (inode: Inode) => {
      this.#inodes.set(inode.id, inode);
      const endMs = ttlEndOf(inode);
      if (endMs !== null) this.#ttlEnds.set(inode.id, endMs);
    };
    const get = (id: InodeId) => {
      const known = this.#inodes.get(id);
      if (known !== undefined) return known;
      const before = inodes.get(id) ?? undefined;
      if (before !== undefined) loaded(before);
      return before;
    };
    this.view = new NamespaceView(transaction, { get, loaded }, this.#tree);
    this.#state = this.view.state();
  }

  get state(): StateRow {
    return this.#state;
  }

  setState(change: Partial<StateRow>): void {
    this.#state = { ...this.#state, ...change };
  }

  ids(): IdsRow {
    this.#ids ??= this.view.ids();
    return this.#ids;
  }

  setIds(ids: IdsRow): void {
    this.#ids = ids;
    this.#areIdsChanged = true;
  }

  /**
   * Marks all ids below `nextContainerId` as used. Writes the row at once, for the checks of later
   * entries.
   */
  freezeIds(nextContainerId: number): void {
    this.setIds({ nextContainerId, frozenBelow: nextContainerId });
    this.transaction.put(IDS_KEY, idsRow.encode(this.ids()));
  }

  setRestoring(row: RestoreRow | null): void {
    // Restored inodes come without their parents, so they are counted at the end.
    this.#usage = null;
    this.#usageProgress = COUNT_ANEW;
    this.#mayHaveQuotas = true;
    if (row === null) this.transaction.remove(RESTORE_KEY);
    else this.transaction.put(RESTORE_KEY, restoreRow.encode(row));
  }

  mounts(): MountTable {
    return this.view.mounts();
  }

  putMount(row: MountRow): void {
    this.transaction.put(idKey(TABLE.mount, BigInt(row.mountId)), mountRow.encode(row));
  }

  removeMount({ mountId }: MountRow): void {
    this.transaction.remove(idKey(TABLE.mount, BigInt(mountId)));
  }

  /** Notes a change for listeners. Changes no row. */
  noteStoreChange(kind: "changed" | "evicted", inode: Inode): void {
    this.changes.storeChanges.push({ kind, inode });
  }

  /** Notes for listeners that a command has changed the namespace. */
  noteApplied(command: Command): void {
    this.changes.applied.push(command);
  }

  /** Notes for the waiting caller the result of the entry that an intent has held. */
  noteCommitted(intentId: number, value: ApplyValue): void {
    this.changes.committed.push([intentId, value]);
  }

  /** Sets the quota with a key of quota.ts. */
  putQuota(key: Uint8Array, quota: Quota): void {
    putQuota(this.transaction, key, quota);
    this.#mayHaveQuotas = true;
    this.#areQuotasChanged = true;
  }

  put(inode: Inode): void {
    const before = this.#inodes.get(inode.id) ?? null;
    if (before !== null && hasNewVersion(before, inode)) this.noteStoreChange("changed", inode);
    this.#usage?.change(before, inode);
    this.#inodes.set(inode.id, inode);
    this.changes.inodes.set(inode.id, inode);
  }

  /** Puts an inode whose row is known. It must be new, and nobody is told of it. */
  putEncoded(inode: Inode, value: Uint8Array): void {
    // The one that it replaces was removed in this batch.
    if (this.#inodes.has(inode.id)) this.put(inode);
    else {
      this.transaction.put(idKey(TABLE.inode, inode.id), value);
      moveTtlEnd(this.transaction, inode.id, null, ttlEndOf(inode));
    }
  }

  /** Adds an inode to a directory. */
  link(parentId: InodeId, inode: Inode, timeMs: number | null): void {
    this.transaction.put(dentryKey(parentId, inode.name), dentryValue(inode.id));
    this.#tree.setChild(parentId, inode.name, inode.id);
    indexNode(this.transaction, inode);
    this.put(inode);
    this.#countChild(parentId, 1, timeMs);
    if (leadsToPrimary(this.view, inode)) addToIndex(this, inode);
    if (timeMs !== null && isStored(inode)) this.noteStoreChange("changed", inode);
  }

  /** Updates the index of pinned files after an inode was created or changed. */
  notePin(inode: Inode): void {
    if (inode.kind === "directory") return;
    const key = idKey(TABLE.pinned, inode.id);
    if (inode.isPinned) this.transaction.put(key, new Uint8Array(0));
    else this.transaction.remove(key);
  }

  /** Updates the index of files with numbers of copies after an inode was created or changed. */
  noteCopies(inode: Inode): void {
    noteCopies(this.transaction, inode);
  }

  /**
   * Removes the directory entry of a child; its inode stays.
   * @param timeMs null when the child vanished from the under store
   */
  unlink(inode: Inode, timeMs: number | null): void {
    this.transaction.remove(dentryKey(inode.parentId, inode.name));
    this.changes.unlinked.push(inode);
    this.#countChild(inode.parentId, -1, timeMs);
    if (leadsToPrimary(this.view, inode)) removeFromIndex(this, inode);
    if (timeMs !== null && isStored(inode)) this.noteStoreChange("changed", inode);
  }

  /** @param timeMs null when the change comes from the under store, not from a user */
  #countChild(parentId: InodeId, difference: number, timeMs: number | null): void {
    const parent = this.directory(parentId);
    const isModified = timeMs !== null && parent.extras?.mtime !== undefined;
    const isCounted = parent.childVersion === 0 || this.view.rules() < SINCE.concurrentSyncs;
    const childVersion = parent.childVersion + (isCounted ? 1 : 0);
    this.put({
      ...(isModified ? withExtras(parent, { mtime: undefined }) : parent),
      childCount: parent.childCount + difference,
      ...(timeMs === null ? {} : { modifiedMs: timeMs, childVersion }),
    });
  }

  directory(id: InodeId): DirectoryInode {
    const inode = this.view.existing(id);
    invariant(inode.kind === "directory", "a parent is a directory");
    return inode;
  }

  file(id: InodeId): FileInode {
    const inode = this.view.existing(id);
    invariant(inode.kind === "file", "a file stays a file");
    return inode;
  }

  removeInode(inode: Inode): void {
    this.#usage?.change(this.#inodes.get(inode.id) ?? null, null);
    this.#inodes.set(inode.id, null);
    this.changes.inodes.set(inode.id, null);
    if (inode.kind === "directory") {
      if (this.#mayHaveQuotas) this.putQuota(idKey(FOLDER_QUOTAS, inode.id), NO_QUOTA);
      return;
    }
    if (isHardLinked(inode)) forgetName(this, inode);
    unindexNode(this.transaction, inode);
    if (inode.isPinned) this.notePin({ ...inode, isPinned: false });
    if (asksForCopies(inode)) forgetCopies(this.transaction, inode.id);
    if (inode.formerId !== null) this.transaction.remove(idKey(TABLE.moved, inode.formerId));
    for (const blockId of heldBlockIdsOf(inode)) {
      this.changes.removedBlocks.push(blockId);
      if (!inode.isCompleted) this.removeBlockRow(blockId);
    }
    if (inode.persistence === "TO_BE_PERSISTED") this.removePersist(inode.id);
  }

  /**
   * Replaces a file by a complete one with a new id and new block ids, because its old block ids
   * became unusable. No worker has copies of the new blocks.
   */
  reissue(before: FileInode, complete: FileInode): FileInode {
    const id = fileIdOf(this.takeContainerId());
    const next: FileInode = { ...complete, id, lostSequences: [], formerId: before.id };
    const file = this.view.rules() >= SINCE.posix ? succeeding(withoutLinks(complete), next) : next;
    this.removeInode(withoutLinks(before));
    this.changes.unlinked.push(before);
    indexNode(this.transaction, file);
    this.transaction.put(dentryKey(file.parentId, file.name), dentryValue(id));
    this.transaction.put(idKey(TABLE.moved, before.id), dentryValue(id));
    this.put(file);
    this.noteStoreChange("changed", file);
    if (file.isPinned) this.notePin(file);
    if (asksForCopies(file)) this.noteCopies(file);
    return file;
  }

  takeContainerId(): bigint {
    const ids = this.ids();
    const id = usableContainerId(BigInt(ids.nextContainerId));
    this.setIds({ ...ids, nextContainerId: Number(id) + 1 });
    return id;
  }

  putBlockRow(id: BlockId, lengthBytes: number): void {
    this.transaction.put(idKey(TABLE.block, id), lengthRow.encode(lengthBytes));
  }

  removeBlockRow(id: BlockId): void {
    this.transaction.remove(idKey(TABLE.block, id));
  }

  /** Removes a block from the namespace; workers may delete their copies. */
  dropBlock(id: BlockId): void {
    this.removeBlockRow(id);
    this.changes.removedBlocks.push(id);
  }

  /** Workers may delete their copies of these blocks; the file keeps them. */
  freeBlocks(ids: readonly BlockId[]): void {
    for (const id of ids) this.changes.removedBlocks.push(id);
  }

  putPersist(fileId: InodeId, row: PersistRow): void {
    this.transaction.put(idKey(TABLE.persist, fileId), persistRow.encode(row));
  }

  removePersist(fileId: InodeId): void {
    this.transaction.remove(idKey(TABLE.persist, fileId));
  }

  /** @returns the id of the new intent */
  addIntent(action: IntentAction, timeMs: number, held?: HeldEntry): number {
    const id = this.#state.nextIntentId;
    this.setState({ nextIntentId: id + 1 });
    const row = { action, madeMs: timeMs, refusal: null };
    this.putIntent(id, held === undefined ? row : { ...row, held });
    this.changes.newIntents.push(id);
    return id;
  }

  putIntent(id: number, row: IntentRow): void {
    const ufsPaths = [...ufsPathsOf(row.action), ...(row.held?.ufsPaths ?? [])];
    this.changes.storeChanges.push({ kind: "reserved", ufsPaths });
    this.transaction.put(idKey(TABLE.intent, BigInt(id)), intentRow.encode(row));
  }

  /** Removes all rows of a small table. */
  clearTable(table: number): void {
    const keys = [
      ...this.transaction.range({ start: Uint8Array.of(table), end: Uint8Array.of(table + 1) }),
    ];
    for (const { key } of keys) this.transaction.remove(key);
  }

  /** Resets the state row to that of an empty store. */
  resetState(): void {
    this.#state = EMPTY_STATE;
  }

  removeIntent(id: number): void {
    this.transaction.remove(idKey(TABLE.intent, BigInt(id)));
  }

  /** Queues a removed directory, whose inodes are deleted later in batches. */
  addReclaimable(id: InodeId): void {
    this.transaction.put(idKey(TABLE.reclaim, id), new Uint8Array(0));
  }

  removeReclaimable(id: InodeId): void {
    this.transaction.remove(idKey(TABLE.reclaim, id));
  }

  /** Writes all changed inodes and counters. */
  flush(): UsageProgress {
    for (const [id, inode] of this.changes.inodes) {
      const key = idKey(TABLE.inode, id);
      const endMs = inode === null ? null : ttlEndOf(inode);
      moveTtlEnd(this.transaction, id, this.#ttlEnds.get(id) ?? null, endMs);
      if (inode === null) this.transaction.remove(key);
      else this.transaction.put(key, inodeRow.encode(inode));
    }
    this.transaction.put(STATE_KEY, stateRow.encode(this.#state));
    if (this.#areIdsChanged) this.transaction.put(IDS_KEY, idsRow.encode(this.ids()));
    this.#usage?.flush();
    return this.#areQuotasChanged
      ? usageProgressFor(this.transaction, this.#usageProgress)
      : this.#usageProgress;
  }
}
