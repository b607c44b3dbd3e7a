/**
 * Steps that follow when an inode has lost its name. Pure.
 * @module
 */

import type { InodeId } from "../../base/common/ids.ts";
import { type Inode, isStored, NO_PARENT } from "../model/inode.ts";
import type { NamespaceEditor } from "../model/inode_editor.ts";
import { listedBefore, wasListedBefore } from "../model/listed_before.ts";
import { SINCE } from "../model/rules.ts";

/**
 * Marks a directory as not listed, since its under store may have a file that is not shown, as that
 * of an interrupted client.
 */
export function distrust(editor: NamespaceEditor, directoryId: InodeId): void {
  const before = editor.directory(directoryId);
  if (editor.view.rules() >= SINCE.concurrentSyncs)
    editor.put({ ...before, childVersion: before.childVersion + 1 });
  const directory = editor.directory(directoryId);
  if (!directory.isInUfs || !directory.isListed) return;
  editor.put(
    editor.view.rules() >= SINCE.relisting
      ? listedBefore(directory)
      : { ...directory, isListed: false },
  );
}

/**
 * Marks the directory of an inode that has left the cluster alone as not listed. If the under store
 * keeps that child, listings need the store.
 */
export function noteLeft(editor: NamespaceEditor, child: Inode): void {
  if (isStored(child)) editor.noteStoreChange("evicted", child);
  distrust(editor, child.parentId);
  const directory = editor.directory(child.parentId);
  if (editor.view.rules() >= SINCE.relisting && isStored(child) && wasListedBefore(directory))
    editor.put({ ...directory, ufsFingerprint: "" });
}

/** The store may have the bytes of an incomplete file, or the version that it was to replace. */
export function noteAbandoned(editor: NamespaceEditor, file: Inode): void {
  editor.noteStoreChange(isStored(file) ? "evicted" : "changed", file);
  distrust(editor, file.parentId);
}

/**
 * Deletes an inode without a directory entry; a directory with children is queued for `reclaim`.
 */
export function free(editor: NamespaceEditor, inode: Inode): void {
  if (inode.kind === "directory" && inode.childCount > 0) {
    editor.put({ ...inode, parentId: NO_PARENT });
    editor.addReclaimable(inode.id);
  } else {
    editor.removeInode(inode);
  }
}
