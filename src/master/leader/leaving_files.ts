/**
 * Keeps the removal of a directory from files whose renames out of it wait for the store. They are
 * shown elsewhere, and come back if the store refuses.
 * @module
 */
import { RockpoolError } from "../../common/errors.ts";
import { isWithin, type Path } from "../../common/path.ts";
import { isMove, type MoveAction } from "../model/inode.ts";
import type { NamespaceView } from "../model/inode_tree.ts";
import { isStoreFailure } from "./leader_error.ts";
import type { PendingActions } from "./waiting_renames.ts";

function notMovedOut(directory: Path, { fromUfsPath }: MoveAction): RockpoolError {
  return new RockpoolError(
    "FAILED_PRECONDITION",
    `Cannot delete ${directory}: the under store has not moved ${fromUfsPath} out of it`,
    "See `rockpool fsadmin report changes`, and look at the directory before you remove it",
  );
}

/**
 * @param compare compares the directory with its store
 * @throws RockpoolError FAILED_PRECONDITION when such a file has come back meanwhile, or the store
 * is away: a call that the client repeats would not know of the rename
 */
export async function sparingRenamed(
  view: NamespaceView,
  intents: PendingActions,
  directory: Path,
  compare: () => Promise<void>,
): Promise<void> {
  const below = `${view.mounts().resolve(directory).ufsPath}/`;
  const isShownWithin = ({ inodeId }: MoveAction) => {
    const path = view.pathOf(inodeId);
    return path !== null && isWithin(directory, path);
  };
  const moves = intents.pendingActions().filter(isMove);
  const leaving = moves.filter(
    (move) => move.fromUfsPath.startsWith(below) && !isShownWithin(move),
  );
  try {
    await compare();
  } catch (error) {
    const pending = new Set(intents.pendingActions());
    const first = leaving.find((move) => pending.has(move) || isShownWithin(move));
    const isAway = isStoreFailure(error) && error.status === "UNAVAILABLE";
    throw first !== undefined && isAway ? notMovedOut(directory, first) : error;
  }
  const back = leaving.find(isShownWithin);
  if (back !== undefined) throw notMovedOut(directory, back);
}
