/**
 * Finds the unpersisted files that may replace the stored data which a delete removes.
 *
 * A compaction writes new files and then deletes old ones, and nothing tells the masters that both
 * belong together. Ordering a delete after all earlier writes would make it wait for the backlog of
 * the whole cluster. So: **a delete is ordered after the newer files in its own directory tree, and
 * after those that its own client has written to that store.**
 * @module
 */
import type { InodeId } from "../../../common/ids.ts";
import { isWithin, nameOf, type Path, parentOf, ROOT_PATH } from "../../../common/path.ts";
import type { MasterState } from "../../commands/state_machine.ts";
import { type Inode, isStored } from "../../model/inode.ts";
import { subtree } from "../../model/listing.ts";
import { hasPersistWaits } from "../../model/persist_wait_index.ts";
import { otherPathsOf } from "../../model/posix/hard_links.ts";
import { delayedFiles, queuedFiles } from "./pending_persists.ts";

type State = Pick<MasterState, "view" | "store">;
type Pause = () => Promise<void>;

export type Successors = {
  readonly inTree: readonly InodeId[];
  /** Files of the deleting client outside that tree. */
  readonly elsewhere: readonly InodeId[];
};

const NONE: Successors = { inTree: [], elsewhere: [] };

/** The directory of a path. Partitions (`key=value`) count as part of their table's directory. */
export function treeOf(path: Path): Path {
  let directory = parentOf(path);
  while (directory !== "/" && nameOf(directory).includes("=")) directory = parentOf(directory);
  return directory;
}

/** @param ownFiles gives the pending files of the deleting client */
export async function successorsOf(
  state: State,
  path: Path,
  pause: Pause,
  ownFiles: () => Promise<readonly Inode[]>,
): Promise<Successors> {
  const { view, store } = state;
  if (view.persistRows(null, 1).length === 0 && !hasPersistWaits(store)) return NONE;
  const sinceMs = await oldestStoredMs(state, path, pause);
  if (sinceMs === Infinity) return NONE;
  const mounts = view.mounts();
  const { mount } = mounts.resolve(path);
  const tree = treeOf(path);
  // A handover renames the stored file to another of its names, which saves the copy.
  const ownNames = otherPathsOf(view, path);
  const isSuccessor = ({ id, modifiedMs }: Inode, top: Path) => {
    const at = modifiedMs < sinceMs ? null : view.pathOf(id);
    if (at === null || !isWithin(top, at) || isWithin(path, at)) return false;
    return !ownNames.includes(at) && mounts.resolve(at).mount.mountId === mount.mountId;
  };
  const inTree = new Set<InodeId>();
  for await (const files of candidates(state, tree, pause))
    for (const file of files) if (isSuccessor(file, tree)) inTree.add(file.id);
  const own = (await ownFiles()).filter(
    (file) => !inTree.has(file.id) && isSuccessor(file, ROOT_PATH),
  );
  return { inTree: [...inTree], elsewhere: own.map(({ id }) => id) };
}

/** When the oldest stored file at or below a path was created; Infinity when there is none. */
async function oldestStoredMs({ view }: State, path: Path, pause: Pause): Promise<number> {
  let oldestMs = Infinity;
  for await (const batch of subtree({ view, pause }, path))
    for (const { inode } of batch) {
      if (inode.kind !== "file" || !isStored(inode)) continue;
      if (inode.replaces.length > 0) return 0; // the age of the stored version is unknown
      oldestMs = Math.min(oldestMs, inode.createdMs);
    }
  return oldestMs;
}

/**
 * Yields a superset of the tree's pending files, some of them twice. The queue and the tree
 * each contain all queued ones and either can be huge, so both are read in step until one ends.
 */
export async function* candidates(
  state: State,
  top: Path,
  pause: Pause,
): AsyncGenerator<readonly Inode[]> {
  yield* delayedFiles(state, pause);
  const tree = subtree({ view: state.view, pause }, top);
  for await (const files of queuedFiles(state, pause)) {
    yield files;
    const next = await tree.next();
    if (next.done === true) return;
    yield next.value.flatMap(({ inode }) =>
      inode.persistence === "TO_BE_PERSISTED" ? [inode] : [],
    );
  }
}
