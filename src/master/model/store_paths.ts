/**
 * Finds locations of under stores in the namespace. Pure.
 * @module
 */
import { isRockpoolError } from "../../base/common/errors.ts";
import type { Path } from "../../base/common/path.ts";
import type { Inode } from "./inode.ts";
import { type NamespaceView, targetOf } from "./inode_tree.ts";
import type { MountTable } from "./mount_table.ts";

/** Null when no mount has the location. */
export function pathOfUfs(mounts: MountTable, ufsPath: string): Path | null {
  try {
    return mounts.reverse(ufsPath).path;
  } catch (error) {
    if (isRockpoolError(error, "INVALID_ARGUMENT")) return null;
    throw error;
  }
}

export function inodeAt(view: NamespaceView, ufsPath: string): Inode | null {
  const path = pathOfUfs(view.mounts(), ufsPath);
  return path === null ? null : targetOf(view.walk(path));
}
