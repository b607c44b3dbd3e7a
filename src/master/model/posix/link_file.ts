/**
 * The regular file that stands for a symbolic link in an under store. Pure.
 *
 * ```
 * "rockpool symbolic link 1\n"  target  NUL bytes up to a length of 4133
 * ```
 * Listings of buckets and HDFS show lengths but no attributes, so the fixed length tells which few
 * files have to be read. No server can follow such a link out of its store.
 * @module
 */
import { LINK_TARGET_BYTES_MAX } from "../../../base/common/posix.ts";

export const LINK_FILE_BYTES = 4133;
const HEADER = new TextEncoder().encode("rockpool symbolic link 1\n");

export function isLinkTarget(target: Uint8Array): boolean {
  return target.length > 0 && target.length <= LINK_TARGET_BYTES_MAX && !target.includes(0);
}

export function encodeLinkFile(target: Uint8Array): Uint8Array {
  const content = new Uint8Array(LINK_FILE_BYTES);
  content.set(HEADER);
  content.set(target, HEADER.length);
  return content;
}

/** @returns the target; null for any other file */
export function decodeLinkFile(content: Uint8Array): Uint8Array | null {
  if (content.length !== LINK_FILE_BYTES || HEADER.some((byte, at) => byte !== content[at]))
    return null;
  const end = content.findLastIndex((byte) => byte !== 0) + 1;
  const target = new Uint8Array(content.subarray(HEADER.length, end));
  return isLinkTarget(target) ? target : null;
}
