/**
 * Applies the outcomes of intents: commits or drops held entries (reserve.ts), and records what the
 * store has now. Pure.
 * @module
 */

import { isRockpoolError } from "../../../base/common/errors.ts";
import type { Command, CommandOf, IntentOutcome } from "../../model/command.ts";
import type { NamespaceEditor } from "../../model/inode_editor.ts";
import { lastOf } from "../../model/inode_tree.ts";
import { type HeldEntry, type IntentAction, type IntentRow, isMove } from "../../model/intent.ts";
import { keepRefusal } from "../../model/past_refusals.ts";
import { reserves } from "../../model/rules.ts";
import { noteCtime } from "../../model/store_ctimes.ts";
import { inodeAt, pathOfUfs } from "../../model/store_paths.ts";
import { noteStored } from "../../model/stored_times.ts";
import {
  type ChangeContext,
  type CheckContext,
  ensureInUfs,
  NOTHING,
  type Outcome,
} from "../context.ts";
import { replaceResult } from "../first_results.ts";
import { fileMoved, fileSettled } from "../under_store_facts.ts";
import { distrust } from "../unlink.ts";
import { noteDeparture } from "./emptied_directories.ts";
import { showKept } from "./kept_paths.ts";

/** Maximum number of refused intents that are kept; later ones are only logged as events. */
export const REFUSED_MAX = 10_000;

type Check = (context: CheckContext, command: Command) => (change: ChangeContext) => Outcome;
type Resolution = CommandOf<"intentsResolved">["outcomes"][number];

export function intentsResolved(
  context: ChangeContext,
  { outcomes }: CommandOf<"intentsResolved">,
  check: Check,
): Outcome {
  const { editor } = context;
  const others: IntentOutcome[] = [];
  for (const outcome of outcomes) {
    const row = editor.view.intent(outcome.id);
    if (row?.held === undefined) others.push(outcome);
    else resolveHeld(context, { ...row, held: row.held }, outcome, check);
  }
  return intentsDone(context, { outcomes: others });
}

type HoldingRow = IntentRow & { readonly held: HeldEntry };

function resolveHeld(context: ChangeContext, row: HoldingRow, outcome: Resolution, check: Check) {
  const { editor } = context;
  const { id, conflict } = outcome;
  const isConflict = conflict === "stale" || conflict === "uncertain";
  const isDone = outcome.refusal === null || (isConflict && yieldsToExternal(editor, row));
  editor.removeIntent(id);
  const refusal = isDone ? commit(context, outcome, row.held, check) : outcome.refusal;
  if (refusal !== null || conflict !== null) distrustAround(editor, row.held);
  if (refusal === null) {
    const { action } = row;
    noteDeparture(editor, row.held);
    if (isMove(action)) fileMoved(editor, editor.view.currentId(action.inodeId), outcome);
    noteStored(editor, targetPathOf(action), context.timeMs);
    noteOwnCtime(editor, action, outcome);
  } else if (conflict === "stale" || conflict === "withdrawn") {
    // Nothing has happened, so the same operation may be attempted again.
    replaceResult(editor, row.held.entry, null);
    keepRefusal(editor.transaction, id, { timeMs: context.timeMs, refusal });
  } else drop(context, id, row, refusal);
}

const targetPathOf = (action: IntentAction) => (isMove(action) ? action.toUfsPath : action.ufsPath);

function noteOwnCtime(editor: NamespaceEditor, action: IntentAction, { ctimeUs }: IntentOutcome) {
  if (ctimeUs !== undefined) noteCtime(editor, inodeAt(editor.view, targetPathOf(action)), ctimeUs);
}

/** Whether a delete is meant only for the known versions, and so is done if they were replaced. */
function yieldsToExternal({ view }: NamespaceEditor, { action, held }: HoldingRow): boolean {
  if (held.isExpiry) return true;
  return action.kind === "removeVersions" && inodeAt(view, action.ufsPath)?.isInUfs === false;
}

/** @returns null, or the error of the check, which the reservation should have ruled out */
function commit(
  context: ChangeContext,
  { id, ufsFingerprint }: Resolution,
  { entry }: HeldEntry,
  check: Check,
) {
  const { editor } = context;
  const { command: held, principal } = entry;
  const command = held.kind === "publishFile" ? { ...held, contentHash: ufsFingerprint } : held;
  // Permissions were checked before the store was changed.
  const permitted = { ...principal, isSuperuser: true };
  let apply: ReturnType<Check>;
  try {
    apply = check(
      { view: editor.view, mounts: editor.mounts(), principal: permitted, isCommit: true },
      command,
    );
  } catch (error) {
    if (!isRockpoolError(error)) throw error;
    return `The under store was changed, but not the namespace: ${error.message}`;
  }
  const { value } = apply({ ...context, principal });
  replaceResult(editor, entry, { value, intentIds: [] });
  editor.noteApplied(command);
  editor.noteCommitted(id, value);
  return null;
}

function drop(context: ChangeContext, id: number, row: HoldingRow, refusal: string): void {
  const { editor } = context;
  const { action, madeMs, held } = row;
  // The TTL would otherwise expire again and again.
  const expired = held.isExpiry && !isMove(action) ? inodeAt(editor.view, action.ufsPath) : null;
  if (expired !== null) editor.put({ ...expired, ttlMs: -1 });
  keepRefused(context, id, { action, madeMs, refusal, isTakenBack: true });
}

/** Listings have skipped the reserved names, under which the store may have external files. */
function distrustAround(editor: NamespaceEditor, { ufsPaths }: HeldEntry): void {
  for (const ufsPath of ufsPaths) {
    const path = pathOfUfs(editor.mounts(), ufsPath);
    if (path === null) continue;
    const nearest = lastOf(editor.view.walk(path));
    distrust(editor, nearest.kind === "directory" ? nearest.id : nearest.parentId);
  }
}

/** Keeps a refused intent for the administrator. */
export function keepRefused(
  { editor, timeMs }: ChangeContext,
  id: number,
  row: IntentRow & { readonly refusal: string },
): void {
  if (editor.state.refusedIntentCount >= REFUSED_MAX) {
    editor.removeIntent(id);
    keepRefusal(editor.transaction, id, { timeMs, refusal: row.refusal });
  } else {
    editor.putIntent(id, row);
    editor.setState({ refusedIntentCount: editor.state.refusedIntentCount + 1 });
  }
}

/** Ends intents without committing a held entry. */
export function intentsDone(
  context: ChangeContext,
  { outcomes }: Pick<CommandOf<"intentsDone">, "outcomes">,
): Outcome {
  const { editor } = context;
  const { view } = editor;
  const rollback = context.replay.rollback(context, outcomes);
  for (const outcome of outcomes) {
    const { id, refusal } = outcome;
    const found = view.intent(id);
    if (found === null || found.refusal !== null) continue;
    if (found.held !== undefined) {
      if (refusal === null) continue;
      distrustAround(editor, found.held);
      drop(context, id, { ...found, held: found.held }, refusal);
      continue;
    }
    const action = rollback.atPresent(id, found.action);
    if (action.kind === "commitFile") fileSettled(context, action, outcome);
    else if (isMove(action) && refusal === null) fileMoved(editor, action.inodeId, outcome);
    noteOwnCtime(editor, action, outcome);
    if (refusal === null && (action.kind === "makeDirectory" || action.kind === "commitFile"))
      directoriesStored(context, action.ufsPath);
    else if (action.kind === "makeDirectory") directoryNotStored(context, action.ufsPath);
    // The empty target of a rename stays in the namespace if the store rejects the move.
    else if (action.kind === "remove" && refusal === null && reserves(view))
      directoryNotStored(context, action.ufsPath);
    if (refusal !== null && !isMove(action) && action.kind.startsWith("remove"))
      showKept(editor, action.ufsPath);
    const row = rollback.settle(found, outcome);
    // A file that could not be persisted is back in the persist table, so its intent is not kept.
    if (refusal === null || action.kind === "commitFile") editor.removeIntent(id);
    else keepRefused(context, id, { ...row, refusal });
  }
  return NOTHING;
}

function directoryNotStored(context: ChangeContext, ufsPath: string): void {
  const { editor } = context;
  const directory = inodeAt(editor.view, ufsPath);
  // A directory with children may have some of them in the store.
  if (directory?.kind === "directory" && directory.isInUfs && directory.childCount === 0)
    editor.put({ ...directory, isInUfs: false, persistence: "NOT_PERSISTED" });
}

function directoriesStored(context: ChangeContext, ufsPath: string): void {
  const { view } = context.editor;
  const path = reserves(view) ? pathOfUfs(view.mounts(), ufsPath) : null;
  if (path !== null) ensureInUfs(context, view.walk(path).inodes, false);
}

export function partlyDeleted(
  { editor, timeMs }: ChangeContext,
  { gone, kept }: CommandOf<"partlyDeleted">,
): Outcome {
  const { view } = editor;
  for (const id of gone) {
    const inode = view.inode(id);
    if (inode?.persistence !== "PERSISTED" || view.chainOf(id) === null) continue;
    if (inode.kind === "directory" && inode.childCount > 0) continue;
    editor.unlink(inode, timeMs);
    editor.removeInode(inode);
  }
  for (const id of kept) if (view.inode(id)?.kind === "directory") distrust(editor, id);
  return NOTHING;
}

export function filesCopied(
  { editor }: ChangeContext,
  { files }: CommandOf<"filesCopied">,
): Outcome {
  for (const { id, ufsFingerprint } of files) {
    const file = editor.view.inode(id);
    if (file?.kind === "file") editor.put({ ...file, ufsFingerprint });
  }
  return NOTHING;
}

export function fileStaged(
  { editor }: ChangeContext,
  { fileId, ufsFingerprint }: CommandOf<"fileStaged">,
): Outcome {
  const file = editor.view.inode(fileId);
  if (file?.persistence === "TO_BE_PERSISTED") editor.put({ ...file, ufsFingerprint });
  return NOTHING;
}
