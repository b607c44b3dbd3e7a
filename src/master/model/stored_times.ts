/**
 * When an object was last written, as far as the namespace knows. Where the ETag is a digest, only
 * that time tells a TTL that others have written the same bytes again. Pure.
 *
 * `storedMs` is the store's time of a loaded file, or that of the entry which recorded an upload, a
 * rename or a TTL: that applies to all earlier writes. A directory's counts for all files below it.
 * @module
 */
import type { Inode } from "./inode.ts";
import type { NamespaceEditor } from "./inode_editor.ts";
import type { NamespaceView } from "./inode_tree.ts";
import { withExtras } from "./posix/attributes.ts";
import { reserves } from "./rules.ts";
import { inodeAt } from "./store_paths.ts";

const WITH_DIGESTS = /^(s3a?|gs|oss|cos|obs):/i;
/** Buckets tell their times in seconds. */
const PRECISION_MS = 1000;

/** Whether equal bytes have equal fingerprints, whoever has written them. */
export const hasDigests = (ufsPath: string): boolean => WITH_DIGESTS.test(ufsPath);

export function keepsStoredTimes(view: NamespaceView, ufsPath: string): boolean {
  return reserves(view) && hasDigests(ufsPath);
}

export function noteStored(editor: NamespaceEditor, ufsPath: string, timeMs: number): void {
  const inode = keepsStoredTimes(editor.view, ufsPath) ? inodeAt(editor.view, ufsPath) : null;
  const storedMs = Math.max(timeMs, inode?.extras?.storedMs ?? 0);
  if (inode !== null) editor.put(withExtras(inode, { storedMs }));
}

/**
 * The time on the store's clock after which an object is newer than its file in the namespace.
 * @param offsetMs how far that clock is ahead of the journal's
 */
export function storedUntilMs(
  view: NamespaceView,
  file: Inode | null,
  offsetMs: number,
): number | undefined {
  if (file?.extras?.storedMs === undefined || file.persistence !== "PERSISTED") return undefined;
  const times = view.chainOf(file.id)?.map(({ extras }) => (extras?.storedMs ?? 0) + offsetMs);
  // A file that is as it was loaded has the store's own time.
  const loadedMs = file.extras.storedMs === file.createdMs ? file.createdMs : 0;
  return times && Math.max(loadedMs, ...times) + PRECISION_MS;
}
