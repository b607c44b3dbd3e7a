/**
 * The ctime of a file in a directory store. It alone shows a change that keeps inode, length and
 * mtime, as by `cp -p`. Pure.
 *
 * `ctimeUs` is the store's own value, from the file's load or from the cluster's last change of it.
 * Another one may also come from a chmod or a new link. So it is no part of the fingerprint, and
 * only renews the file (commands/renewals.ts). Files of older releases get theirs from a sync.
 * @module
 */
import type { Inode } from "./inode.ts";
import type { NamespaceEditor } from "./inode_editor.ts";
import { withExtras } from "./posix/attributes.ts";

export function noteCtime(editor: NamespaceEditor, file: Inode | null, ctimeUs: number): void {
  if (file?.kind === "file" && file.persistence === "PERSISTED")
    editor.put(withExtras(file, { ctimeUs }));
}
