/**
 * Makes listings show a path again that an under store has kept, because it refused a change. Pure.
 * @module
 */
import { isFileId } from "../../../base/common/ids.ts";
import { parentOf } from "../../../base/common/path.ts";
import type { NamespaceEditor } from "../../model/inode_editor.ts";
import { targetOf } from "../../model/inode_tree.ts";
import { listedBefore } from "../../model/listed_before.ts";
import { SINCE } from "../../model/rules.ts";
import { inodeAt, pathOfUfs } from "../../model/store_paths.ts";
import { distrust } from "../unlink.ts";

/** Entries that one refusal looks at, so that its time does not grow with the size of a tree. */
const COVERING_MAX = 10_000;

export function showKept(editor: NamespaceEditor, ufsPath: string): void {
  showAgain(editor, ufsPath);
  if (editor.view.rules() >= SINCE.rollback) showCovered(editor, ufsPath);
}

/** Lists the parent directory again, so that entries that still exist in the store appear. */
export function showAgain(editor: NamespaceEditor, ufsPath: string): void {
  const path = pathOfUfs(editor.mounts(), ufsPath);
  const directory = path === null ? null : targetOf(editor.view.walk(parentOf(path)));
  if (directory?.kind === "directory") distrust(editor, directory.id);
}

/** Lists the directories again that have taken the name of a tree which the store has kept. */
function showCovered(editor: NamespaceEditor, ufsPath: string): void {
  const top = inodeAt(editor.view, ufsPath);
  if (top?.kind !== "directory") return;
  const directories = [top.id];
  let left = COVERING_MAX;
  for (const id of directories) {
    const directory = editor.directory(id);
    if (directory.isInUfs) distrust(editor, id);
    else editor.put(listedBefore(directory));
    const children = left > 0 ? editor.view.children(id, null, left) : [];
    left -= children.length;
    for (const child of children) if (!isFileId(child.id)) directories.push(child.id);
  }
}
