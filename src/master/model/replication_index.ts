/**
 * Index of the files with a minimum or maximum number of copies, in order of their ids, so that
 * they are found without reading all inodes.
 *
 * Pure. The numbers themselves are in the inodes, which are replicated. Each master derives this
 * index from them (store_indexes.ts):
 * ```
 * f5 fileId:8 → holds:1    1: workers may not evict its copies, since it has a minimum
 * ```
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import type { InodeId } from "../../base/common/ids.ts";
import type { KeyValueReader, KeyValueTransaction } from "../../base/kv/kv.ts";
import type { FileInode, Inode } from "./inode.ts";
import { idKey, idOfKey } from "./row_keys.ts";

export const COPIES_TABLE = 0xf5;
const HOLDS = Uint8Array.of(1);
const HOLDS_NOT = Uint8Array.of(0);

/** Minimum number of copies of each block; at least one for a pinned file. */
export function copiesMin({ isPinned, replicationMin }: Inode): number {
  return Math.max(replicationMin, isPinned ? 1 : 0);
}

/** Maximum number of copies of each block; never below the minimum. */
export function copiesMax(file: FileInode): number {
  return file.replicationMax < 0 ? Infinity : Math.max(file.replicationMax, copiesMin(file));
}

/** Whether workers may not evict its copies; users see this as pinned. */
export function isHeld(inode: Inode): boolean {
  return inode.isPinned || (inode.kind === "file" && inode.replicationMin > 0);
}

type Numbers = { readonly replicationMin: number | null; readonly replicationMax: number | null };

/** @throws RockpoolError INVALID_ARGUMENT when the minimum would exceed the maximum */
export function checkNumbers(before: Numbers, { replicationMin, replicationMax }: Numbers): void {
  const least = replicationMin ?? before.replicationMin ?? 0;
  const most = replicationMax ?? before.replicationMax ?? -1;
  if (replicationMin === null && replicationMax === null) return;
  if (least >= 0 && most >= -1 && (most === -1 || most >= least)) return;
  throw new RockpoolError(
    "INVALID_ARGUMENT",
    `Cannot keep at least ${least} and at most ${most} copies`,
    "Give a minimum of 0 or more, and a maximum that is not below it, or -1",
  );
}

/**
 * Whether the file has a minimum or maximum of its own. Pinned files have another index (table 0b).
 */
export function asksForCopies({ kind, replicationMin, replicationMax }: Inode): boolean {
  return kind === "file" && (replicationMin > 0 || replicationMax >= 0);
}

/** Updates the index for a new or changed inode. */
export function noteCopies(transaction: KeyValueTransaction, inode: Inode): void {
  const key = idKey(COPIES_TABLE, inode.id);
  if (!asksForCopies(inode)) transaction.remove(key);
  else transaction.put(key, inode.replicationMin > 0 ? HOLDS : HOLDS_NOT);
}

export function forgetCopies(transaction: KeyValueTransaction, id: InodeId): void {
  transaction.remove(idKey(COPIES_TABLE, id));
}

export type FileWithCopies = { readonly fileId: InodeId; readonly isHeld: boolean };

/** @param afterId null: from the first */
export function filesWithCopies(
  rows: KeyValueReader,
  afterId: InodeId | null,
  limit: number,
): FileWithCopies[] {
  const start = afterId === null ? Uint8Array.of(COPIES_TABLE) : idKey(COPIES_TABLE, afterId + 1n);
  const found = rows.range({ start, end: Uint8Array.of(COPIES_TABLE + 1), limit });
  return [...found].map(({ key, value }) => ({
    fileId: idOfKey(key) as InodeId, // keys of this table are ids of files
    isHeld: value[0] === HOLDS[0],
  }));
}
