/**
 * Index of TTLs by their end, so that the leader reads only inodes whose TTL has ended.
 *
 * Pure. One of the indexes that each master derives from its inodes (store_indexes.ts):
 * ```
 * f3 endMs:8 inodeId:8 → nothing
 * ```
 * @module
 */
import { ByteReader, ByteWriter } from "../../base/common/bytes.ts";
import type { InodeId } from "../../base/common/ids.ts";
import type { KeyValueReader, KeyValueTransaction } from "../../base/kv/kv.ts";
import { shownPersistenceOf } from "./edits/revisions.ts";
import type { Inode } from "./inode.ts";

export const TTL_TABLE = 0xf3;
const NOTHING = new Uint8Array(0);

/**
 * When the TTL action of an inode is due, in ms since 1970.
 * @returns null: never, or not before the file is persisted, since workers may have the only copies
 * of its data
 */
export function ttlEndOf(inode: Inode): number | null {
  if (inode.ttlMs < 0) return null;
  const { ttlAction, persistence } = inode;
  const isKept =
    inode.kind === "file" &&
    ((ttlAction === "FREE" && persistence !== "PERSISTED") ||
      (ttlAction === "DELETE_ALLUXIO" && shownPersistenceOf(inode) === "TO_BE_PERSISTED"));
  return isKept ? null : Math.min(inode.createdMs + inode.ttlMs, Number.MAX_SAFE_INTEGER);
}

export type TtlEnd = { readonly endMs: number; readonly id: InodeId };

const scratch = new ByteWriter(32);
function keyOf({ endMs, id }: TtlEnd): Uint8Array {
  scratch.u8(TTL_TABLE);
  scratch.orderedU64(BigInt(endMs));
  scratch.orderedU64(id);
  return scratch.take();
}

/**
 * TTLs that end at or before `throughMs`, earliest first.
 * @param after continue after this one; null: from the first
 */
export function ttlEnds(
  rows: KeyValueReader,
  options: { readonly throughMs: number; readonly after: TtlEnd | null; readonly limit: number },
): TtlEnd[] {
  const { throughMs, after, limit } = options;
  const start = after === null ? Uint8Array.of(TTL_TABLE) : Uint8Array.of(...keyOf(after), 0);
  const end = keyOf({ endMs: throughMs + 1, id: 0n as InodeId });
  return [...rows.range({ start, end, limit })].map(({ key }) => {
    const reader = new ByteReader(key, 1);
    return { endMs: Number(reader.orderedU64()), id: reader.orderedU64() as InodeId };
  });
}

/**
 * Updates the index after an inode was written.
 * @param beforeMs its end before the change
 */
export function moveTtlEnd(
  transaction: KeyValueTransaction,
  id: InodeId,
  beforeMs: number | null,
  afterMs: number | null,
): void {
  if (beforeMs === afterMs) return;
  if (beforeMs !== null) transaction.remove(keyOf({ endMs: beforeMs, id }));
  if (afterMs !== null) transaction.put(keyOf({ endMs: afterMs, id }), NOTHING);
}
