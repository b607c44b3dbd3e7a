/**
 * A bucket's directory without a marker object vanishes with its last file. If a user of the
 * cluster has taken that file out, the directory stays in the namespace, like a new one. Pure.
 *
 * `isInUse` says that the last stored child to leave a directory did so through the cluster.
 * @module
 */

import type { InodeId } from "../../../base/common/ids.ts";
import { parentOf } from "../../../base/common/path.ts";
import { innerOf } from "../../model/command.ts";
import type { Inode } from "../../model/inode.ts";
import type { NamespaceEditor } from "../../model/inode_editor.ts";
import { targetOf } from "../../model/inode_tree.ts";
import type { HeldEntry } from "../../model/intent.ts";
import { withExtras } from "../../model/posix/attributes.ts";
import { SINCE } from "../../model/rules.ts";

const BUCKET = /^(?!file:|\w*hdfs:)\w+:\/\//;

function setInUse(editor: NamespaceEditor, id: InodeId, isInUse: true | undefined): void {
  const directory = editor.directory(id);
  if (directory.extras?.isInUse !== isInUse) editor.put(withExtras(directory, { isInUse }));
}

/** Called when the store has made the change of an entry. */
export function noteDeparture(editor: NamespaceEditor, { entry, ufsPaths, isExpiry }: HeldEntry) {
  if (editor.view.rules() < SINCE.emptiedDirectories || isExpiry || !BUCKET.test(ufsPaths[0] ?? ""))
    return;
  // This is how the S3 API deletes. Its clients expect a prefix to go with its last key.
  if (entry.command.kind === "ifUnchanged" && entry.guard === undefined) return;
  const command = innerOf(entry.command);
  switch (command.kind) {
    case "handOver":
    case "remove":
    case "removeUnchecked":
    case "rename":
    case "renameToPersist": {
      const parent = targetOf(editor.view.walk(parentOf(command.path)));
      if (parent !== null) setInUse(editor, parent.id, true);
    }
  }
}

/** Called when a sync finds nothing at the name of a file, or of an empty directory. */
export function keepIfInUse(editor: NamespaceEditor, inode: Inode): boolean {
  const isInUse = inode.kind === "directory" && inode.extras?.isInUse === true;
  setInUse(editor, inode.parentId, isInUse || undefined);
  if (!isInUse) return false;
  const kept = withExtras(inode, { isInUse: undefined });
  editor.put({ ...kept, isInUfs: false, persistence: "NOT_PERSISTED", isListed: true });
  return true;
}
