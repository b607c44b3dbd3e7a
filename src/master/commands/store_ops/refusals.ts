/**
 * Retries or forgets refused intents, as an administrator asks. Pure.
 * @module
 */
import type { CommandOf } from "../../model/command.ts";
import { type NamespaceView, targetOf } from "../../model/inode_tree.ts";
import { type IntentAction, type IntentRow, isMove } from "../../model/intent.ts";
import type { MountTable } from "../../model/mount_table.ts";
import { keepRefusal } from "../../model/past_refusals.ts";
import { inodeAt, pathOfUfs } from "../../model/store_paths.ts";
import { type ChangeContext, ensureInUfs, NOTHING, type Outcome } from "../context.ts";

/**
 * Whether the namespace still has the change that the store refused; false when it was undone or
 * superseded.
 */
export function isStillWanted(
  view: NamespaceView,
  mounts: MountTable,
  { action, isTakenBack }: IntentRow,
): boolean {
  if (isTakenBack === true) return false;
  // The inodes that listed what to remove are already deleted.
  if (action.kind === "removeKnown") return false;
  const at = isMove(action) ? action.toUfsPath : action.ufsPath;
  const path = pathOfUfs(mounts, at);
  if (path === null) return false;
  if (isMove(action)) return view.pathOf(action.inodeId) === path;
  const inode = targetOf(view.walk(path));
  const { kind } = action;
  if (kind === "remove" || kind === "removeFile" || kind === "removeVersions")
    return inode === null;
  return inode !== null && (action.kind !== "makeDirectory" || inode.kind === "directory");
}

/**
 * Retries refused intents that are still wanted, or forgets them. With `isRetried`, intents that
 * are no longer wanted stay.
 */
export function settleRefusals(
  context: ChangeContext,
  { ids, isRetried }: CommandOf<"settleRefusals">,
): Outcome {
  const { editor, timeMs } = context;
  const { view } = editor;
  const intentIds: number[] = [];
  for (const id of new Set(ids)) {
    const row = view.intent(id);
    if (row === null || row.refusal === null) continue;
    const { action } = row;
    if (isRetried && !isStillWanted(view, editor.mounts(), row)) continue;
    editor.removeIntent(id);
    keepRefusal(editor.transaction, id, { timeMs, refusal: row.refusal });
    editor.setState({ refusedIntentCount: Math.max(0, editor.state.refusedIntentCount - 1) });
    if (isRetried) intentIds.push(...askAgain(context, action, timeMs));
  }
  return { ...NOTHING, intentIds };
}

function askAgain(context: ChangeContext, action: IntentAction, timeMs: number): readonly number[] {
  const { editor } = context;
  if (action.kind === "makeDirectory") {
    const directory = inodeAt(editor.view, action.ufsPath);
    const chain = directory === null ? null : editor.view.chainOf(directory.id);
    // The directory was marked as missing in the store, perhaps with some of its parents; create
    // all of them.
    if (directory?.isInUfs === false && chain !== null) return ensureInUfs(context, chain, true);
  }
  // Others may have put another file there since the refusal.
  const again = "isExact" in action ? { ...action, isExact: true } : action;
  return [editor.addIntent(again, timeMs)];
}
