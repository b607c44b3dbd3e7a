/**
 * Has the under store make the directories above a file that a worker writes there.
 *
 * The worker knows nothing of them. In a folder it makes them with its own owner and mode; in a
 * bucket it makes none.
 * @module
 */
import { isRockpoolError } from "../../../common/errors.ts";
import { type Path, parentOf } from "../../../common/path.ts";
import type { Inode } from "../../model/inode.ts";
import type { NamespaceView } from "../../model/inode_tree.ts";
import { type Proposer, SYSTEM } from "../proposer.ts";

/** Rights of the group and of others to list a directory, and to enter it. */
const OPEN_TO_ALL = 0o055;
/** Rights of the owner to make names in a directory. */
const OWNER_CHANGES = 0o300;

/** The store makes it and those above it after the return, with their owners and modes. */
export async function persistDirectory(
  proposer: Pick<Proposer, "propose">,
  path: Path,
): Promise<void> {
  try {
    await proposer.propose(SYSTEM, { kind: "schedulePersist", path });
  } catch (error) {
    // Moved or removed meanwhile, which the file's writer hears of.
    if (!isRockpoolError(error, "NOT_FOUND")) throw error;
  }
}

/**
 * The directory down to which the masters make those above a path, since the store lacks one that
 * is closed to some users; null when there is none. Below one that its owner may not change, only
 * root could make anything, so that one is left to the worker.
 */
export function privateParentOf(view: NamespaceView, path: Path): Path | null {
  const chain = view.walk(parentOf(path)).inodes.slice(view.mounts().depthOfMount(path));
  let last: Inode | null = null;
  let isPrivate = false;
  for (const inode of chain) {
    if (inode.kind !== "directory" || inode.isInUfs) continue;
    if ((inode.mode & OWNER_CHANGES) !== OWNER_CHANGES) break;
    isPrivate ||= (inode.mode & OPEN_TO_ALL) !== OPEN_TO_ALL;
    last = inode;
  }
  return isPrivate && last !== null ? view.pathOf(last.id) : null;
}
