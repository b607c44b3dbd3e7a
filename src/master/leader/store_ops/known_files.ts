/**
 * Shows a directory of the namespace to the drivers that search or delete its stored tree. Pure.
 * @module
 */

import type { InodeId } from "../../../base/common/ids.ts";
import type { KnownDirectory } from "../../../ufs/under_file_system.ts";
import { type FileInode, type Inode, versionsInStore } from "../../model/inode.ts";
import type { NamespaceView } from "../../model/inode_tree.ts";

type KnownOptions = {
  /** Directories that are mount points of other stores. */
  readonly mounted?: ReadonlySet<InodeId>;
  /** Whether a loaded file counts as unknown. */
  readonly isUnlisted?: (file: FileInode) => boolean;
  /** Others may have new files of the known names: only the known versions count. */
  readonly isExact?: boolean;
  /** With `isExact`: see `DeleteCondition.unmodifiedSinceMs`. */
  readonly untilMsOf?: ((file: Inode | null) => number | undefined) | undefined;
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
  const conditionOf = (name: string) => {
    const inode = view.child(directoryId, name);
    return {
      versions: inode === null ? [] : versionsInStore(inode),
      unmodifiedSinceMs: options.untilMsOf?.(inode),
    };
  };
  return {
    child(name) {
      const inode = view.child(directoryId, name);
      if (inode === null || options.mounted?.has(inode.id)) return null;
      if (inode.kind === "directory") return knownIn(view, inode.id, options);
      if (options.isUnlisted?.(inode) === true) return null;
      const isUnsure = inode.replaces.length > 0;
      if (isUnsure) options.onUnsure?.(inode);
      return isUnsure || inode.isInUfs ? "file" : null;
    },
    conditionOf: options.isExact ? conditionOf : undefined,
  };
}
