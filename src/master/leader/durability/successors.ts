/**
 * Finds the unpersisted files that may replace the stored data which a delete removes.
 *
 * A compaction, or a job that rotates its checkpoints, writes new files and then deletes old ones.
 * Nothing tells the masters that both belong together, and ordering a delete after all earlier
 * writes would make it wait for the backlog of the whole cluster. So **a delete is ordered after
 * the newer files of its store that**
 *
 * - are in its own directory tree,
 * - its own client has written, or
 * - anyone has written below a directory in which that client has worked since the old data was
 *   made.
 * @module
 */

import type { InodeId } from "../../../base/common/ids.ts";
import { LIST_BATCH } from "../../../base/common/limits.ts";
import { isWithin, nameOf, type Path, parentOf, ROOT_PATH } from "../../../base/common/path.ts";
import type { MasterState } from "../../commands/state_machine.ts";
import { type Inode, isStored } from "../../model/inode.ts";
import { earliestAfterCreation } from "../../model/journal_time.ts";
import { subtree } from "../../model/listing.ts";
import { hasPersistWaits } from "../../model/persist_wait_index.ts";
import { otherPathsOf } from "../../model/posix/hard_links.ts";
import { NEW_DIRECTORY_MS, type Work } from "./client_writes.ts";
import { delayedFiles, queuedFiles } from "./pending_persists.ts";

type State = Pick<MasterState, "view" | "store">;
type Pause = () => Promise<void>;

export type Successors = {
  readonly inTree: readonly InodeId[];
  /** Outside that tree, and tied to the deleting client. */
  readonly elsewhere: readonly InodeId[];
};

const NONE: Successors = { inTree: [], elsewhere: [] };

/** The directory of a path. Partitions (`key=value`) count as part of their table's directory. */
export function treeOf(path: Path): Path {
  let directory = parentOf(path);
  while (directory !== "/" && nameOf(directory).includes("=")) directory = parentOf(directory);
  return directory;
}

/**
 * The trees in which a client's work may replace a path. A new directory counts as part of its new
 * parents, since each host of a job may write in one of its own: for a delete in `/run/1`, work in
 * `/run/2/rank0` stands for `/run/2`. The root of a store, which all jobs share, does not count.
 */
function treesOfWork(
  { view }: State,
  { directories }: Work,
  path: Path,
  sinceMs: number,
): Set<Path> {
  const shared = new Set(view.walk(path).inodes.map(({ id }) => id));
  const topOf = (id: InodeId, newSinceMs: number): InodeId => {
    const directory = shared.has(id) ? null : view.inode(id);
    const parent = directory && view.inode(directory.parentId);
    const isNew = parent !== null && parent.createdMs >= newSinceMs && !shared.has(parent.id);
    return isNew ? topOf(parent.id, newSinceMs) : id;
  };
  const root = view.mounts().resolve(path).mount.path as Path;
  const topIds = directories.map(([id, atMs]) =>
    topOf(id, Math.max(sinceMs, atMs - NEW_DIRECTORY_MS)),
  );
  const tops = [...new Set(topIds)].flatMap((id) => view.pathOf(id) ?? []);
  return new Set(tops.filter((top) => top !== root && isWithin(root, top)));
}

function isBelowAny(tops: ReadonlySet<Path>, path: Path): boolean {
  return path !== ROOT_PATH && (tops.has(path) || isBelowAny(tops, parentOf(path)));
}

/** @param workSince of the deleting client */
export async function successorsOf(
  state: State,
  path: Path,
  pause: Pause,
  workSince: (sinceMs: number) => Promise<Work>,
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
  const work = await workSince(sinceMs);
  const workTrees = treesOfWork(state, work, path, sinceMs);
  const [inTree, elsewhere] = [new Set<InodeId>(), new Set<InodeId>()];
  const consider = ({ id, modifiedMs }: Inode, isOwn: boolean) => {
    const at = modifiedMs < sinceMs ? null : view.pathOf(id);
    if (at === null || isWithin(path, at) || ownNames.includes(at)) return;
    if (mounts.resolve(at).mount.mountId !== mount.mountId) return;
    if (isWithin(tree, at)) inTree.add(id);
    else if ((isOwn || isBelowAny(workTrees, at)) && !work.rejectedIds.has(id)) elsewhere.add(id);
  };
  for (const file of work.files) consider(file, true);
  for await (const files of candidates(state, [...new Set([tree, ...workTrees])], pause))
    for (const file of files) consider(file, false);
  return { inTree: [...inTree], elsewhere: [...elsewhere] };
}

/** When the oldest stored file at or below a path was created; Infinity when there is none. */
async function oldestStoredMs({ view }: State, path: Path, pause: Pause): Promise<number> {
  let oldestMs = Infinity;
  for await (const batch of subtree({ view, pause }, path))
    for (const { inode } of batch) {
      if (inode.kind !== "file" || !isStored(inode)) continue;
      if (inode.replaces.length > 0) return 0; // the age of the stored version is unknown
      oldestMs = Math.min(oldestMs, earliestAfterCreation(view.state(), inode));
    }
  return oldestMs;
}

/** The inodes of some trees, in batches that are no smaller than those of the queue. */
async function* inodesOf({ view }: State, tops: readonly Path[], pause: Pause) {
  const inodes: Inode[] = [];
  for (const top of tops)
    for await (const batch of subtree({ view, pause }, top)) {
      for (const { inode } of batch) inodes.push(inode);
      if (inodes.length >= LIST_BATCH) yield inodes.splice(0);
    }
  return inodes;
}

/**
 * Yields a superset of the trees' pending files, some of them twice. The queue and the trees
 * each contain all queued ones and either can be huge, so both are read in step until one ends.
 */
export async function* candidates(
  state: State,
  tops: readonly Path[],
  pause: Pause,
): AsyncGenerator<readonly Inode[]> {
  yield* delayedFiles(state, pause);
  const trees = inodesOf(state, tops, pause);
  let pageCount = 0;
  for await (const files of queuedFiles(state, pause)) {
    yield files;
    if (++pageCount === 1) continue; // most queues have one page
    const { value, done } = await trees.next();
    yield value.filter(({ persistence }) => persistence === "TO_BE_PERSISTED");
    if (done === true) return;
  }
}
