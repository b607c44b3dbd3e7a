/**
 * Tells the versions of one file from other files that had its name.
 *
 * Each version is a file of its own in the cluster, with its own id. Those that a mount makes name
 * the first one in the extended attribute `rockpool.lineage`, as text:
 *
 *     1:ID    the version of this format, and the id in decimal digits
 *
 * Values are only compared. `lineage.test.ts` has one that must keep its meaning for ever.
 *
 * Pure.
 * @module
 */
import type { FileStatus } from "../client/file_status.ts";

const LINEAGE_ATTRIBUTE = "rockpool.lineage";

/** Equal for all versions of a file. */
export function lineageOf({ id, xattr }: Pick<FileStatus, "id" | "xattr">): string {
  const named = xattr.get(LINEAGE_ATTRIBUTE);
  return named === undefined ? `1:${id}` : Buffer.from(named).toString();
}

/** The extended attributes with which a later version is made. */
export function lineageXattr(lineage: string): Map<string, Uint8Array> {
  return new Map([[LINEAGE_ATTRIBUTE, Buffer.from(lineage)]]);
}
