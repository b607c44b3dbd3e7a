/**
 * Counts the files that wait to be persisted, from the journaled queue.
 * @module
 */
import type { InodeId } from "../../base/common/ids.ts";
import type { NamespaceView } from "../model/inode_tree.ts";

/** A few milliseconds of work. */
const SLICE_ROWS = 250;

export class BacklogCount {
  fileCount = 0;
  bytes = 0;
  /** Wall-clock time at which the oldest file was written. */
  oldestMs = Number.POSITIVE_INFINITY;
  /** Files by mount point. */
  readonly byMount = new Map<string, number>();
}

/**
 * @param pause lets other work run between two slices; false ends the count
 * @param isDeferred whether a file waits on purpose, so that its age is no problem
 */
export async function countBacklog(
  view: Pick<NamespaceView, "persistRows" | "inode" | "mounts">,
  pause: () => Promise<boolean>,
  isDeferred: (fileId: InodeId) => boolean,
): Promise<BacklogCount> {
  const count = new BacklogCount();
  for (let after: InodeId | null = null; ;) {
    const rows = view.persistRows(after, SLICE_ROWS);
    for (const { fileId, row } of rows) {
      after = fileId;
      const file = view.inode(fileId);
      if (file?.kind !== "file") continue;
      count.fileCount++;
      count.bytes += file.lengthBytes;
      // A copy that keeps its original's time seems modified before it was created.
      if (!isDeferred(fileId))
        count.oldestMs = Math.min(count.oldestMs, Math.max(file.createdMs, file.modifiedMs));
      const path = view.mounts().holding(row.tempUfsPath)?.path;
      if (path !== undefined) count.byMount.set(path, (count.byMount.get(path) ?? 0) + 1);
    }
    if (rows.length < SLICE_ROWS || !(await pause())) return count;
  }
}
