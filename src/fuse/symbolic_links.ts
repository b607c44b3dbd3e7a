/**
 * Symbolic links. The cluster has none, so a link is a file with its target in the extended
 * attribute `rockpool.link`, as UTF-8. The file has the same bytes, since under stores and copies
 * keep no attributes; it may also be empty.
 *
 * Pure.
 * @module
 */
import type { FileStatus } from "../client/file_status.ts";
import { FILE_TYPE, type FileType } from "./protocol.ts";

export const LINK_ATTRIBUTE = "rockpool.link";

/** Null for what is no link. */
export function linkTargetOf({ xattr, lengthBytes }: FileStatus): Uint8Array | null {
  const target = xattr.get(LINK_ATTRIBUTE);
  if (target === undefined) return null;
  return lengthBytes === 0 || lengthBytes === target.length ? target : null;
}

export function typeOf(status: FileStatus): FileType {
  if (status.isDirectory) return FILE_TYPE.DIRECTORY;
  return linkTargetOf(status) === null ? FILE_TYPE.REGULAR : FILE_TYPE.SYMBOLIC_LINK;
}
