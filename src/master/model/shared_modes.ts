/**
 * The modes that the files of a store get in the namespace, by how their mount is shared. Pure.
 * @module
 */

import { STICKY } from "../../base/common/posix.ts";
import { BOOLEAN } from "../../base/conf/key_spec.ts";
import { UfsKeys } from "../../base/conf/ufs_keys.ts";
import type { MountRow } from "./inode.ts";

/**
 * - `all`: others get the owner's permissions.
 * - `readAll`: all may read what the owner may, and only the owner may write.
 * - `readOpen`: as that for the mount point. Below it, private files stay private.
 */
export type Sharing = "none" | "all" | "readAll" | "readOpen";

const OTHERS_WRITE = 0o022;
const READ_AND_PASS = 0o5;

/** @param isOfObjects the store has no modes of its own, which could mark a file as private */
export function sharingOf(
  { isShared, path, properties }: Pick<MountRow, "isShared" | "path" | "properties">,
  isOfObjects = false,
): Sharing {
  // The root is shared by default, but keeps the modes of its store, since they control who may
  // read what.
  if (path === "/") return "none";
  if (isShared) return "all";
  const reading = properties.find(({ name }) => name === UfsKeys.sharedReading.key);
  if (reading === undefined || BOOLEAN.parse(reading.value) !== true) return "none";
  return isOfObjects ? "readAll" : "readOpen";
}

export function modeUnder(sharing: Sharing, storeMode: number): number {
  const mode = storeMode & (STICKY | 0o777);
  const ofOwner = (mode >> 6) & 0o7;
  if (sharing === "none") return mode;
  if (sharing === "all") return mode | ofOwner;
  const opened = sharing === "readAll" ? (ofOwner & READ_AND_PASS) * 0o011 : 0;
  return (mode | opened) & ~OTHERS_WRITE;
}

/** @param root the store's folder, with the bits that the folders above it deny */
export function mountPointMode(
  sharing: Sharing,
  root: { readonly mode: number; readonly closedBits: number },
): number {
  if (sharing === "none") return modeUnder(sharing, root.mode & ~root.closedBits);
  return modeUnder(sharing === "all" ? "all" : "readAll", root.mode);
}
