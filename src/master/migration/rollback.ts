/**
 * Rules before 12 applied a command before its under store agreed, and rolled it back after a
 * refusal, unless later changes depended on it. Pure; frozen, since old entries are replayed by it.
 * @module
 */

import { nameOf, parentOf } from "../../base/common/path.ts";
import type { ChangeContext, Rollback } from "../commands/context.ts";
import { toBePersisted } from "../commands/create.ts";
import { detach } from "../commands/remove.ts";
import { showAgain, showKept } from "../commands/store_ops/kept_paths.ts";
import { isStillWanted } from "../commands/store_ops/refusals.ts";
import type { IntentOutcome } from "../model/command.ts";
import { type FileInode, isSetAside } from "../model/inode.ts";
import type { NamespaceEditor } from "../model/inode_editor.ts";
import { lastOf, type NamespaceView, targetOf } from "../model/inode_tree.ts";
import { type IntentAction, type IntentRow, isMove, type MoveAction } from "../model/intent.ts";
import { isUfsWithin } from "../model/mount_table.ts";
import { SINCE } from "../model/rules.ts";
import { pathOfUfs } from "../model/store_paths.ts";

type DirectoryMove = { readonly id: number; readonly from: string; readonly to: string };

function directoryMove({ id, action }: { id: number; action: MoveAction }): DirectoryMove {
  return { id, from: `${action.fromUfsPath}/`, to: `${action.toUfsPath}/` };
}

/** The renames of directories that the under stores have yet to make, in order. */
function directoryMoves(view: NamespaceView): readonly DirectoryMove[] {
  return view.intents(0, Infinity).flatMap(({ id, row: { action, refusal } }) => {
    if (refusal !== null || action.kind === "move" || !isMove(action)) return [];
    if (view.inode(action.inodeId)?.kind !== "directory") return [];
    return [directoryMove({ id, action })];
  });
}

/** A change with the paths that it has after later renames of directories above it. */
function atPresent<T extends IntentAction>(
  action: T,
  id: number,
  moves: readonly DirectoryMove[],
): T {
  if (moves.length === 0) return action;
  return withPlaces(action, (ufsPath) => {
    let place = ufsPath;
    for (const move of moves)
      if (move.id > id && place.startsWith(move.from))
        place = move.to + place.slice(move.from.length);
    return place;
  });
}

function withPlaces<T extends IntentAction>(action: T, placeOf: (ufsPath: string) => string): T {
  if (!isMove(action)) return { ...action, ufsPath: placeOf(action.ufsPath) };
  const { fromUfsPath, toUfsPath } = action;
  return { ...action, fromUfsPath: placeOf(fromUfsPath), toUfsPath: placeOf(toUfsPath) };
}

/**
 * Called when the store refused a rename that the namespace does not show any more. Later changes
 * at the new name are made at the old one, where the store still has the inode.
 */
function redirectLater(editor: NamespaceEditor, id: number, refused: MoveAction): void {
  let { fromUfsPath: there, toUfsPath: wanted } = refused;
  const moved = (ufsPath: string, from: string, to: string) =>
    isUfsWithin(from, ufsPath) ? to + ufsPath.slice(from.length) : ufsPath;
  for (const { id: laterId, row } of editor.view.intents(id, Infinity)) {
    const { action, refusal } = row;
    if (refusal !== null || action.kind === "setAttributes") continue;
    const isMoved = isMove(action) && action.inodeId === refused.inodeId;
    const isOwn = isMoved || (action.kind === "commitFile" && action.fileId === refused.inodeId);
    const places = isMove(action) ? [action.fromUfsPath, action.toUfsPath] : [action.ufsPath];
    // The store has a file of others there, which was not meant.
    if ("isExact" in action && places.at(-1) === wanted)
      editor.putIntent(laterId, { ...row, action: { ...action, isExact: true } });
    // Another inode has taken the name, or nothing has it any more.
    if (!isOwn && places.includes(wanted)) return;
    if (!isMove(action) && action.kind.startsWith("remove") && isUfsWithin(action.ufsPath, wanted))
      return;
    if (places.some((ufsPath) => isUfsWithin(wanted, ufsPath))) {
      const right = withPlaces(action, (ufsPath) => moved(ufsPath, wanted, there));
      editor.putIntent(laterId, { ...row, action: right });
    }
    if (isMoved) return;
    if (!isMove(action)) continue;
    there = moved(there, action.fromUfsPath, action.toUfsPath);
    wanted = moved(wanted, action.fromUfsPath, action.toUfsPath);
  }
}

export function rollback(context: ChangeContext, outcomes: readonly IntentOutcome[]): Rollback {
  const { view } = context.editor;
  const isRefused = outcomes.some(({ refusal }) => refusal !== null);
  const moves = isRefused && view.rules() >= SINCE.rollback ? directoryMoves(view) : [];
  return {
    atPresent: (id, action) => atPresent(action, id, moves),
    settle: (found, outcome) => settle(context, found, outcome, moves),
  };
}

/** Ends an intent whose command was applied at once. @returns its row, with its present paths */
function settle(
  context: ChangeContext,
  found: IntentRow,
  { id, refusal }: IntentOutcome,
  moves: readonly DirectoryMove[],
): IntentRow {
  const { editor } = context;
  const { view } = editor;
  const row = { ...found, action: atPresent(found.action, id, moves) };
  if (refusal !== null) {
    if (isMove(row.action) && row.action.kind !== "move")
      undoRename(context, id, row.action, moves);
    if (isMove(found.action) && !isStillWanted(view, editor.mounts(), row)) {
      row.isTakenBack = view.rules() >= SINCE.rollback;
      if (row.isTakenBack) redirectLater(editor, id, found.action);
    }
  } else if (isMove(row.action)) {
    const replaced = setAsideBy(view, row.action);
    if (replaced !== null) editor.removeInode(replaced);
  }
  if (row.action.kind === "removeKnown" && view.inode(row.action.directoryId) !== null)
    editor.addReclaimable(row.action.directoryId);
  return row;
}

/**
 * @param id that of the intent
 * @param action with its present paths
 */
function undoRename(
  context: ChangeContext,
  id: number,
  action: MoveAction,
  moves: readonly DirectoryMove[],
): void {
  const { editor } = context;
  const isTakenBack = moveBack(context, action);
  // The store still has there what was removed or moved on since.
  if (!isTakenBack && editor.view.rules() >= SINCE.rollback) showKept(editor, action.fromUfsPath);
  const file = setAsideBy(editor.view, action);
  if (file === null) return;
  const isSpared = isTakenBack || hasMovedOn(editor.view, id, action) || makeWay(context, action);
  if (isSpared && giveNameBack(context, file, action.toUfsPath)) return;
  if (!handOver(editor, file, id, action, moves)) editor.removeInode(file);
}

/** @returns whether the inode has its old name again */
function moveBack(context: ChangeContext, action: MoveAction): boolean {
  const { editor, timeMs } = context;
  const { view } = editor;
  const inode = view.inode(action.inodeId);
  const from = pathOfUfs(editor.mounts(), action.fromUfsPath);
  const to = pathOfUfs(editor.mounts(), action.toUfsPath);
  if (inode === null || from === null || to === null || view.pathOf(inode.id) !== to) return false;
  const walk = view.walk(from);
  const [name, ...deeper] = walk.missing;
  const parent = lastOf(walk);
  const isFree = name !== undefined && deeper.length === 0;
  if (!isFree || parent.kind !== "directory" || !parent.isInUfs) return false;
  editor.unlink(inode, timeMs);
  editor.link(parent.id, { ...inode, parentId: parent.id, name, modifiedMs: timeMs }, timeMs);
  showAgain(editor, action.toUfsPath); // shows the file that the rename should have replaced
  return true;
}

/** Whether a later rename takes a file away from the name of the cached one that it replaced. */
function hasMovedOn(view: NamespaceView, id: number, refused: MoveAction): boolean {
  // A file that is not persisted may have moved without a rename in the store.
  const path = view.pathOf(refused.inodeId);
  if (path !== null && path !== pathOfUfs(view.mounts(), refused.toUfsPath)) return true;
  return view
    .intents(id, Infinity)
    .some(({ row: { action } }) => isMove(action) && action.inodeId === refused.inodeId);
}

/**
 * Forgets a renamed file that cannot get its old name back, if the store still has it there.
 * @returns whether its new name is free by that
 */
function makeWay(context: ChangeContext, refused: MoveAction): boolean {
  const { view } = context.editor;
  const renamed = view.inode(refused.inodeId);
  if (renamed?.persistence !== "PERSISTED") return false;
  if (view.pathOf(renamed.id) !== pathOfUfs(view.mounts(), refused.toUfsPath)) return false;
  detach(context, renamed, "keep");
  return true;
}

/** The file that only workers have, and that a rename has set aside. */
function setAsideBy(view: NamespaceView, action: MoveAction): FileInode | null {
  const file = action.kind === "renameOver" ? view.inode(action.replacedId) : null;
  return file?.kind === "file" && isSetAside(file) ? file : null;
}

/** @returns whether the name was free */
function giveNameBack(context: ChangeContext, file: FileInode, ufsPath: string): boolean {
  const { editor, timeMs } = context;
  const path = pathOfUfs(editor.mounts(), ufsPath);
  const parent = path === null ? null : targetOf(editor.view.walk(parentOf(path)));
  if (path === null || parent?.kind !== "directory" || editor.view.child(parent.id, nameOf(path)))
    return false;
  const again: FileInode = { ...file, parentId: parent.id, name: nameOf(path) };
  editor.link(parent.id, again, timeMs);
  if (again.persistence === "TO_BE_PERSISTED") toBePersisted(context, again);
  return true;
}

/**
 * Leaves a file set aside for the next change at its name, if that renames another file there: the
 * store may refuse this, too.
 * @returns whether there is such a rename
 */
function handOver(
  editor: NamespaceEditor,
  file: FileInode,
  id: number,
  refused: MoveAction,
  moves: readonly DirectoryMove[],
): boolean {
  const { view } = editor;
  const name = refused.toUfsPath;
  const next = view.intents(id, Infinity).find(({ id: laterId, row }) => {
    if (row.refusal !== null || row.action.kind === "setAttributes") return false;
    const action = atPresent(row.action, laterId, moves);
    if (isMove(action)) return action.inodeId !== refused.inodeId && action.toUfsPath === name;
    const isRemoval = action.kind.startsWith("remove");
    return isRemoval ? isUfsWithin(action.ufsPath, name) : action.ufsPath === name;
  });
  if (next === undefined || !isMove(next.row.action)) return false;
  const { kind, inodeId, fromUfsPath, toUfsPath } = next.row.action;
  const isOfFile = kind === "renameOverVersions" || view.inode(inodeId)?.kind === "file";
  // A `renameOver` has set aside a newer file of that name.
  if (kind === "renameOver" || !isOfFile) return false;
  const action = { inodeId, replacedId: file.id, fromUfsPath, toUfsPath };
  editor.putIntent(next.id, { ...next.row, action: { kind: "renameOver", ...action } });
  return true;
}
