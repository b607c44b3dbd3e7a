/**
 * Finds the mounted under store for a location, and opens it with the mount's own properties. Reads
 * the current mount table each time, so that changes apply at once.
 * @module
 */
import { isRockpoolError, RockpoolError } from "../../../base/common/errors.ts";
import type { MountedUfs, UfsRegistry } from "../../../ufs/ufs_uri.ts";
import type { UnderFileSystem } from "../../../ufs/under_file_system.ts";
import type { MountRow } from "../../model/inode.ts";
import { type MountTable, propertiesOf } from "../../model/mount_table.ts";

/**
 * @returns a registry that throws RockpoolError FAILED_PRECONDITION for a location in no mounted
 * store
 */
export function mountedStores(openUfs: MountedUfs, mounts: () => MountTable): UfsRegistry {
  // A change of the table makes new rows.
  const opened = new WeakMap<MountRow, UnderFileSystem>();
  const open = (row: MountRow) => {
    const store = openUfs(row.ufsUri, propertiesOf(row));
    opened.set(row, store);
    return store;
  };
  return (uri) => {
    const row = mounts().holding(uri);
    if (row !== null) return opened.get(row) ?? open(row);
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `${uri} lies in no under store that is mounted`,
      "`rockpool fs mount` lists the mounts",
    );
  };
}

/**
 * Null for a store that cannot be opened, as one that only Alluxio knows, or whose properties are
 * encrypted with a key that is not here. Such mounts come with backups.
 */
export function storeIfUsable(ufs: UfsRegistry, uri: string): UnderFileSystem | null {
  try {
    return ufs(uri);
  } catch (error) {
    if (isRockpoolError(error)) return null;
    throw error;
  }
}
