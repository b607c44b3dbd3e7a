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

/** Whether an object is newer than the file that the namespace has for it. */
export function isRewritten(
  view: NamespaceView,
  file: Inode | null,
  {
    lastModifiedMs = 0,
    aheadMs = 0,
  }: { readonly lastModifiedMs?: number; readonly aheadMs?: number },
): boolean {
  if (file?.extras?.storedMs === undefined || file.persistence !== "PERSISTED") return false;
  const writtenMs = lastModifiedMs - aheadMs - PRECISION_MS;
  return view.chainOf(file.id)?.every(({ extras }) => (extras?.storedMs ?? 0) < writtenMs) === true;
}
