/**
 * Restored directories count as not listed yet, so that the next listing compares them with their
 * under store: others, and the cluster itself, may have changed it since the backup. That holds for
 * those that were only in the cache, too, since their files may have been persisted.
 * @module
 */
import type { KeyValue } from "../../base/kv/kv.ts";
import { inodeRow, isFileRow } from "../model/inode.ts";
import { listedBefore, wasListedBefore } from "../model/listed_before.ts";
import { TABLE } from "../model/row_keys.ts";

/** The same row, but that of a directory says that its under store may have further children. */
export function unlisted(row: KeyValue): KeyValue {
  if (row.key[0] !== TABLE.inode || isFileRow(row.value)) return row;
  const inode = inodeRow.decode(row.value);
  if (inode.kind === "file") return row;
  if (inode.isInUfs && !inode.isListed && !wasListedBefore(inode)) return row;
  return { key: row.key, value: inodeRow.encode(listedBefore(inode)) };
}
