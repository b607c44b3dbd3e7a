/**
 * Finds the unpersisted files that may replace the stored data which a delete removes.
 *
 * A compaction writes new files and then deletes old ones, and nothing tells the masters that both
 * belong together. Ordering a delete after all earlier writes would make it wait for the backlog of
 * the whole cluster. So a *successor* is a complete file that is to be persisted, is not older than
 * the deleted data, and lies in the same dataset.
 * @module
 */
import type { InodeId } from "../../../common/ids.ts";
import { isWithin, nameOf, type Path, parentOf } from "../../../common/path.ts";
import type { MasterState } from "../../commands/state_machine.ts";
import { type Inode, isStored } from "../../model/inode.ts";
import { subtree } from "../../model/listing.ts";
import { hasPersistWaits } from "../../model/persist_wait_index.ts";
import { otherPathsOf } from "../../model/posix/hard_links.ts";
import { delayedFiles, queuedFiles } from "./pending_persists.ts";

type State = Pick<MasterState, "view" | "store">;
type Pause = () => Promise<void>;

/**
 * The directory two levels above a path; partitions (`key=value`) do not count. It spans `data/`
 * and `metadata/` of an Iceberg table, Hive's `base_N/` and `delta_N/`, and Git's `objects/`.
 * It never leaves a top-level directory, so a stuck file blocks no delete in another S3 bucket.
 */
export function datasetOf(path: Path): Path {
  let directory = parentOf(path);
  while (directory !== "/" && nameOf(directory).includes("=")) directory = parentOf(directory);
  return directory === "/" || parentOf(directory) === "/" ? directory : parentOf(directory);
}

export async function successorsOf(state: State, path: Path, pause: Pause): Promise<InodeId[]> {
  const { view, store } = state;
  if (view.persistRows(null, 1).length === 0 && !hasPersistWaits(store)) return [];
  const sinceMs = await oldestStoredMs(state, path, pause);
  if (sinceMs === Infinity) return [];
  const mounts = view.mounts();
  const { mount } = mounts.resolve(path);
  const dataset = datasetOf(path);
  // A handover renames the stored file to another of its names, which saves the copy.
  const ownNames = otherPathsOf(view, path);
  const isSuccessor = ({ id, modifiedMs }: Inode) => {
    const at = modifiedMs < sinceMs ? null : view.pathOf(id);
    if (at === null || !isWithin(dataset, at) || isWithin(path, at)) return false;
    return !ownNames.includes(at) && mounts.resolve(at).mount.mountId === mount.mountId;
  };
  const found = new Set<InodeId>();
  for await (const files of candidates(state, dataset, pause))
    for (const file of files) if (isSuccessor(file)) found.add(file.id);
  return [...found];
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
 * Yields a superset of the dataset's pending files, some of them twice. The queue and the dataset
 * each contain all queued ones and either can be huge, so both are read in step until one ends.
 */
async function* candidates(
  state: State,
  dataset: Path,
  pause: Pause,
): AsyncGenerator<readonly Inode[]> {
  yield* delayedFiles(state, pause);
  const tree = subtree({ view: state.view, pause }, dataset);
  for await (const files of queuedFiles(state, pause)) {
    yield files;
    const next = await tree.next();
    if (next.done === true) return;
    yield next.value.flatMap(({ inode }) =>
      inode.persistence === "TO_BE_PERSISTED" ? [inode] : [],
    );
  }
}
