/**
 * Finds what must stay in the namespace while renames over files that only workers have wait for
 * their stores. After a refusal such a file needs its directory and the renamed file to get its
 * name back. A renamed file that is not persisted also needs the directory that it has left. The
 * same holds for later renames to that name, which may take the file over (commands/take_back.ts).
 * @module
 */
import { RockpoolError } from "../../../common/errors.ts";
import type { InodeId } from "../../../common/ids.ts";
import { type Path, parentOf } from "../../../common/path.ts";
import { atPresent, directoryMoves, pathOfUfs } from "../../commands/take_back.ts";
import { type Inode, isMove, type MoveAction } from "../../model/inode.ts";
import { type NamespaceView, targetOf } from "../../model/inode_tree.ts";
import { ufsParentOf } from "../../model/mount_table.ts";
import type { UfsIntents } from "./ufs_intents.ts";

export type PendingActions = Pick<UfsIntents, "pendingActions">;

/**
 * Those of some inodes that must stay: the renamed files, and the directories above them and above
 * their old and new names.
 * @param takesReplaced whether removing a directory is meant for the replaced files in it, too
 */
export function heldByRenames(
  view: NamespaceView,
  intents: PendingActions,
  inodes: readonly Inode[],
  takesReplaced = false,
): ReadonlySet<InodeId> {
  const asked = new Set(inodes.map(({ id }) => id));
  const moves = intents.pendingActions().filter(isMove);
  const renames = moves.filter(({ kind }) => kind === "renameOver");
  const hasDirectory = inodes.some(({ kind }) => kind === "directory");
  const isConcerned = hasDirectory || moves.some(({ inodeId }) => asked.has(inodeId));
  if (renames.length === 0 || !isConcerned) return new Set();
  // Only the other kinds of renames can move a directory, or take a file over.
  const present = renames.length === moves.length ? renames : presentRenames(view);
  const held = new Set(present.map(({ inodeId }) => inodeId).filter((id) => asked.has(id)));
  if (!hasDirectory) return held;
  // Thousands of renames may wait, most of them between the same folders.
  const seen = new Set<string>();
  for (const { inodeId, fromUfsPath, toUfsPath } of present) {
    const folders = [fromUfsPath, toUfsPath].map(ufsParentOf);
    const way = [...folders, view.inode(inodeId)?.parentId].join("\0");
    if (seen.has(way)) continue;
    seen.add(way);
    const aboveNew = above(view, toUfsPath);
    const aboveNow = view.chainOf(inodeId)?.map(({ id }) => id) ?? [];
    for (const id of [...aboveNew, ...aboveNow, ...above(view, fromUfsPath)])
      if (asked.has(id) && !(takesReplaced && aboveNew.includes(id))) held.add(id);
  }
  return held;
}

/**
 * The waiting renames over cached files and later ones to their names, with the paths at which a
 * refusal would take them back now.
 */
function presentRenames(view: NamespaceView): readonly MoveAction[] {
  const moves = directoryMoves(view);
  const names = new Set<string>();
  const found: MoveAction[] = [];
  for (const { id, row } of view.intents(0, Infinity)) {
    if (row.refusal !== null || !isMove(row.action)) continue;
    const action = atPresent(row.action, id, moves);
    if (action.kind === "renameOver") names.add(action.toUfsPath);
    if (names.has(action.toUfsPath)) found.push(action);
  }
  return found;
}

function above(view: NamespaceView, ufsPath: string): readonly InodeId[] {
  const path = pathOfUfs(view.mounts(), ufsPath);
  return path === null ? [] : view.walk(parentOf(path)).inodes.map(({ id }) => id);
}

/**
 * Refuses to remove a path from the cluster alone that such a rename needs.
 * @throws RockpoolError FAILED_PRECONDITION
 */
export function checkNoRenameWaits(view: NamespaceView, intents: PendingActions, path: Path): void {
  const target = targetOf(view.walk(path));
  if (target === null || heldByRenames(view, intents, [target]).size === 0) return;
  throw new RockpoolError(
    "FAILED_PRECONDITION",
    `Cannot remove ${path} from the cluster alone: a rename there waits for the under store`,
    "If the store refuses, the file that it replaces comes back, and only workers have that. Try again when the store has answered: see `rockpool fsadmin report changes`",
  );
}
