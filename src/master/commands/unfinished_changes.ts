/**
 * Finds the changes of under stores in a backup that must not be made after a restore.
 *
 * A backup contains the changes that under stores had yet to make. The old cluster made them after
 * the backup, and may have written other files to the same names since, which a repeated removal or
 * rename would destroy. So these changes count as refused: the namespace takes them back if
 * possible, the store is listed again, and administrators see them. Every master finds them by
 * itself when it applies the end of a restore, so a changed choice needs new rules.
 * @module
 */
import type { IntentOutcome } from "../model/command.ts";
import type { NamespaceView } from "../model/inode_tree.ts";
import type { IntentAction } from "../model/intent.ts";
import { isTemporary } from "../model/mount_table.ts";

function mayDestroy(action: IntentAction): boolean {
  switch (action.kind) {
    case "remove":
      return !isTemporary(action.ufsPath);
    case "removeFile":
    case "removeKnown":
    case "removeVersions":
    case "rename":
    case "renameNew":
    case "renameOver":
    case "renameOverVersions":
      return true;
    default:
      return false;
  }
}

export function unfinishedChanges(view: NamespaceView, refusal: string): readonly IntentOutcome[] {
  return [...view.allIntents()]
    .filter(({ row }) => row.refusal === null && (row.held !== undefined || mayDestroy(row.action)))
    .map(({ id }) => ({ id, refusal, ufsFingerprint: "" }));
}
