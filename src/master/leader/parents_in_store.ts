/**
 * Has the under store make the directories above a file that a worker writes there.
 *
 * The worker knows nothing of them. In a folder it makes them with its own owner and mode; in a
 * bucket it makes none.
 * @module
 */
import { isRockpoolError } from "../../common/errors.ts";
import { type Path, parentOf } from "../../common/path.ts";
import type { NamespaceView } from "../model/inode_tree.ts";
import { type Proposer, SYSTEM } from "./proposer.ts";

/** Rights of the group and of others to list a directory, and to enter it. */
const OPEN_TO_ALL = 0o055;

/** The store makes them after the return, with their owners and modes. */
export async function persistParents(
  proposer: Pick<Proposer, "propose">,
  path: Path,
): Promise<void> {
  try {
    await proposer.propose(SYSTEM, { kind: "schedulePersist", path: parentOf(path) });
  } catch (error) {
    // Moved or removed meanwhile, which the file's writer hears of.
    if (!isRockpoolError(error, "NOT_FOUND")) throw error;
  }
}

/** Whether the store lacks a directory above a path that is closed to some users. */
export function lacksPrivateParent(view: NamespaceView, path: Path): boolean {
  const { inodes, missing } = view.walk(parentOf(path));
  const inStore = missing.length > 0 ? [] : inodes.slice(view.mounts().depthOfMount(path));
  return inStore.some(
    ({ kind, isInUfs, mode }) =>
      kind === "directory" && !isInUfs && (mode & OPEN_TO_ALL) !== OPEN_TO_ALL,
  );
}
