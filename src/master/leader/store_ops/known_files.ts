/**
 * Shows a directory of the namespace to the drivers that search or delete its stored tree. Pure.
 * @module
 */

import type { InodeId } from "../../../common/ids.ts";
import type { KnownDirectory } from "../../../ufs/known_tree.ts";
import type { UfsVersion } from "../../../ufs/under_file_system.ts";
import { type FileInode, versionsInStore } from "../../model/inode.ts";
import type { NamespaceView } from "../../model/inode_tree.ts";
import { isRewritten } from "../../model/stored_times.ts";
import { isVersionOf } from "./known_version.ts";

type KnownOptions = {
  /** Directories that are mount points of other stores. */
  readonly mounted?: ReadonlySet<InodeId>;
  /** Others may have new files of the known names: only the known versions count. */
  readonly isExact?: boolean;
  /** With `isExact`: nor do objects that were written again with the same bytes. */
  readonly isExpiry?: boolean;
  /** Gets the files that are to replace a stored version, which others may have rewritten. */
  readonly onUnsure?: (file: FileInode) => void;
};

/**
 * The entries in an under store that the namespace knows below a directory, which may be part of a
 * removed tree.
 */
export function knownIn(
  view: NamespaceView,
  directoryId: InodeId,
  options: KnownOptions,
): KnownDirectory {
  const isMeant = (name: string, version: UfsVersion) => {
    const inode = view.child(directoryId, name);
    if (options.isExpiry === true && isRewritten(view, inode, version)) return false;
    return inode !== null && versionsInStore(inode).some((known) => isVersionOf(known, version));
  };
  return {
    child(name) {
      const inode = view.child(directoryId, name);
      if (inode === null || options.mounted?.has(inode.id)) return null;
      if (inode.kind === "directory") return knownIn(view, inode.id, options);
      const isUnsure = inode.replaces.length > 0;
      if (isUnsure) options.onUnsure?.(inode);
      return isUnsure || inode.isInUfs ? "file" : null;
    },
    isMeant: options.isExact ? isMeant : undefined,
  };
}
