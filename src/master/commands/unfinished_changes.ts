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

/** Rows read at once. */
const PAGE = 1000;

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
  const found: IntentOutcome[] = [];
  for (let after = 0; ; ) {
    const rows = view.intents(after, PAGE);
    for (const { id, row } of rows)
      if (row.refusal === null && (row.held !== undefined || mayDestroy(row.action)))
        found.push({ id, refusal, ufsFingerprint: "" });
    const last = rows.at(-1);
    if (last === undefined) return found;
    after = last.id;
  }
}
