/**
 * Lists the files that workers may not evict.
 * @module
 */
import type { InodeId } from "../../base/common/ids.ts";
import type { NamespaceView } from "../model/inode_tree.ts";

/** Limit for an answer of about 8 MB; workers accept 100 MB. */
export const PINNED_FILES_MAX = 1_000_000;

export type PinnedFiles = {
  readonly pinnedFileIds: readonly InodeId[];
  readonly unpersistedCount: number;
};

/**
 * Unpersisted files come first, since their data would be lost; then pinned files, then files with
 * a minimum number of copies. A file may occur twice.
 */
export function pinnedFileIds(
  view: Pick<NamespaceView, "persistRows" | "pinnedFiles" | "filesWithCopies">,
  limit = PINNED_FILES_MAX,
): PinnedFiles {
  const unpersisted = view.persistRows(null, limit).map(({ fileId }) => fileId);
  const unpersistedCount = unpersisted.length;
  let left = limit - unpersistedCount;
  if (left <= 0) return { pinnedFileIds: unpersisted, unpersistedCount };
  const pinned = view.pinnedFiles(null, left);
  left -= pinned.length;
  const asking = left <= 0 ? [] : view.filesWithCopies(null, left);
  const held = asking.flatMap(({ fileId, isHeld }) => (isHeld ? [fileId] : []));
  return { pinnedFileIds: [...unpersisted, ...pinned, ...held], unpersistedCount };
}
