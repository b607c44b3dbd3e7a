/**
 * Indexes that each master derives from its inodes: TTLs by their end (ttl_index.ts), and files
 * with a number of copies (replication_index.ts).
 *
 * Pure. The transaction that changes an inode updates them too. They are not part of the namespace,
 * and a build that does not know them can use the same store. Its changes are then missing in the
 * indexes, which shows in their position: that build advances the position of the state, but not
 * the one in
 * ```
 * f4                   → progress of building the indexes, and their position in the log
 * ```
 * So indexes whose position differs from the state's are rebuilt: cleared, then filled from the
 * inodes in order of their ids. Meanwhile, changes are written to them as usual.
 * @module
 */
import { DecodeError } from "../../base/common/bytes.ts";
import { decode, encode, oneOf, struct, uint, type ValueOf } from "../../base/common/codec.ts";
import type { InodeId } from "../../base/common/ids.ts";
import type { KeyValueReader, KeyValueTransaction } from "../../base/kv/kv.ts";
import { inodeId } from "./command.ts";
import { inodeRow } from "./inode.ts";
import { asksForCopies, COPIES_TABLE, noteCopies } from "./replication_index.ts";
import { idKey, TABLE } from "./row_keys.ts";
import { moveTtlEnd, TTL_TABLE, ttlEndOf } from "./ttl_index.ts";

const PROGRESS_KEY = Uint8Array.of(0xf4);
const VERSION = 1;

const progressRow = struct({
  version: uint,
  /** Index of the last entry that the indexes include. */
  appliedIndex: uint,
  step: oneOf("clear", "fill", "done"),
  /**
   * While the indexes are filled: the next inode to add. Later ones are missing, unless they
   * changed meanwhile.
   */
  nextId: inodeId,
});
export type IndexProgress = Pick<ValueOf<typeof progressRow>, "step" | "nextId">;

const DONE: IndexProgress = { step: "done", nextId: 0n as InodeId };
const MISSING: IndexProgress = { step: "clear", nextId: 0n as InodeId };

/** How complete the indexes are, for a state at a position in the log. */
export function indexProgress(rows: KeyValueReader, appliedIndex: number): IndexProgress {
  if (appliedIndex === 0) return DONE; // there are no inodes yet
  const value = rows.get(PROGRESS_KEY);
  if (value === undefined) return MISSING;
  try {
    const row = decode(progressRow, value);
    return row.version === VERSION && row.appliedIndex === appliedIndex ? row : MISSING;
  } catch (error) {
    // Written by a later version, whose rows this build cannot interpret.
    if (error instanceof DecodeError) return MISSING;
    throw error;
  }
}

/** Must be called in every transaction that advances the position of the state. */
export function putIndexProgress(
  transaction: KeyValueTransaction,
  appliedIndex: number,
  { step, nextId }: IndexProgress,
): void {
  const row = { version: VERSION, appliedIndex, step, nextId };
  transaction.put(PROGRESS_KEY, encode(progressRow, row));
}

/**
 * Clears or fills the next `rowsMax` rows of incomplete indexes.
 * @returns the new progress
 */
export function extendIndexes(
  transaction: KeyValueTransaction,
  { step, nextId }: IndexProgress,
  rowsMax: number,
): IndexProgress {
  if (step === "done") return DONE;
  if (step === "clear")
    return clear(transaction, rowsMax) ? { step: "fill", nextId: 0n as InodeId } : MISSING;
  const start = idKey(TABLE.inode, nextId);
  const end = Uint8Array.of(TABLE.inode + 1);
  const rows = [...transaction.range({ start, end, limit: rowsMax })];
  let last = nextId;
  for (const { value } of rows) {
    const inode = inodeRow.decode(value);
    moveTtlEnd(transaction, inode.id, null, ttlEndOf(inode));
    if (asksForCopies(inode)) noteCopies(transaction, inode);
    last = inode.id;
  }
  return rows.length < rowsMax ? DONE : { step: "fill", nextId: (last + 1n) as InodeId };
}

/** @returns whether both tables are empty */
function clear(transaction: KeyValueTransaction, rowsMax: number): boolean {
  for (const table of [TTL_TABLE, COPIES_TABLE]) {
    const range = { start: Uint8Array.of(table), end: Uint8Array.of(table + 1), limit: rowsMax };
    const rows = [...transaction.range(range)];
    for (const { key } of rows) transaction.remove(key);
    if (rows.length === rowsMax) return false;
  }
  return true;
}
