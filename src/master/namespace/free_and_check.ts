/**
 * Maintenance of a tree that does not change the namespace: freeing cached blocks, persisting, and
 * comparing with the under store.
 * @module
 */
import { isRockpoolError, RockpoolError } from "../../common/errors.ts";
import type { InodeId } from "../../common/ids.ts";
import { LIST_BATCH } from "../../common/limits.ts";
import { type Path, ROOT_PATH } from "../../common/path.ts";
import { pathWithinStore, type UfsRegistry } from "../../ufs/ufs_uri.ts";
import type { BlockLocations, Principal } from "../model/api.ts";
import { blockIdsOf } from "../model/file_blocks.ts";
import {
  type DirectoryInode,
  type FileInode,
  type Inode,
  versionsInStore,
} from "../model/inode.ts";
import { type Listed, type ListingParts, walkTree } from "../model/listing.ts";
import type { MountTable } from "../model/mount_table.ts";
import { checkAccessTo, checkSticky, EXECUTE, WRITE } from "../model/permissions.ts";
import { primaryOf } from "../model/posix/hard_links.ts";
import { isHeld } from "../model/replication_index.ts";

/** A path with its inode, and how to walk the tree below it. */
export type Tree = {
  readonly path: Path;
  readonly inode: Inode;
  /**
   * `mayEnter` throws when the caller may not list a directory, since a partial result would be
   * wrong.
   */
  readonly walk: ListingParts;
};

async function* everything({ path, inode, walk }: Tree): AsyncGenerator<readonly Listed[]> {
  yield [{ path, inode }];
  if (inode.kind === "file") return;
  const frames = [{ directoryId: inode.id, path, afterName: null }];
  yield* walkTree(walk, frames, { isRecursive: true, batchSize: LIST_BATCH });
}

/**
 * Checks that the principal may change every non-empty directory of a tree, which a removal
 * requires.
 * @throws RockpoolError PERMISSION_DENIED
 */
export async function checkMayRemoveTree(
  principal: Principal,
  directory: DirectoryInode,
  { view, prepare, pause }: Omit<ListingParts, "mayEnter">,
): Promise<void> {
  const check = async (id: InodeId) => {
    await prepare(id);
    const inode = view.inode(id);
    const path = view.pathOf(id);
    if (inode?.kind !== "directory" || path === null || inode.childCount === 0) return;
    checkAccessTo(principal, { path }, inode, WRITE | EXECUTE);
  };
  const parts = { view, prepare: check, mayEnter: () => true, pause };
  const frames = [
    { directoryId: directory.id, path: view.pathOf(directory.id) ?? ROOT_PATH, afterName: null },
  ];
  for await (const batch of walkTree(parts, frames, { isRecursive: true, batchSize: LIST_BATCH }))
    for (const entry of batch) {
      const parent = view.inode(entry.inode.parentId);
      if (parent !== null) checkSticky(principal, entry, parent, entry.inode);
    }
}

/** The messages are Alluxio's. */
function checkFreeable({ path, inode }: Listed, isForced: boolean): void {
  if (inode.kind === "directory" || inode.extras?.special !== undefined) return;
  if (inode.persistence !== "PERSISTED")
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `Cannot free file ${path} which is not persisted`,
      `What workers hold is all that there is of it: persist it first, with fs persist ${path}`,
    );
  if (isHeld(inode) && !isForced)
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `Cannot free file ${path} which is pinned. Please unpin it first or set the "forced" flag of free operation to true`,
      `fs unpin ${path}, or fs free -f ${path}`,
    );
}

/**
 * Tells workers to drop the blocks of every file at and below a path. First checks all files: if
 * one cannot be freed, none is.
 * @param parts `unpin` makes pinned files evictable; called only when `isForced`
 * @returns files that were freed
 * @throws RockpoolError FAILED_PRECONDITION for a file that is not persisted, or pinned and not
 * `isForced`
 */
export async function freeTree(
  tree: Tree,
  options: { readonly isRecursive: boolean; readonly isForced: boolean },
  parts: {
    readonly blocks: BlockLocations;
    readonly unpin: (ids: readonly InodeId[]) => Promise<unknown>;
    /** Throws when the caller may not free the path. */
    readonly checkMayFree: (listed: Listed) => void;
  },
): Promise<number> {
  const { path, inode } = tree;
  if (inode.kind === "directory" && inode.childCount > 0 && !options.isRecursive)
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `Cannot free directory ${path} which is not empty. Please set the "recursive" flag of free operation to true`,
    );
  for await (const batch of everything(tree))
    for (const one of batch) {
      parts.checkMayFree(one);
      checkFreeable(one, options.isForced);
    }
  let count = 0;
  for await (const batch of everything(tree)) {
    // Files that became unpersisted since the check are skipped.
    const files = batch
      .map(({ inode: one }) => primaryOf(tree.walk.view, one))
      .filter((one) => isFreeable(one, options.isForced));
    const pinned = files.filter(isHeld);
    if (pinned.length > 0) await parts.unpin(pinned.map(({ id }) => id));
    for (const file of files) parts.blocks.blocksRemoved(blockIdsOf(file));
    count += files.length;
  }
  return count;
}

function isFreeable(inode: Inode, isForced: boolean): inode is FileInode {
  if (inode.kind !== "file" || inode.persistence !== "PERSISTED") return false;
  return isForced || !isHeld(inode);
}

/**
 * Persists all complete files at and below a path that are only in the cache.
 * @param schedule queues one file to be persisted
 */
export async function persistTree(
  tree: Tree,
  schedule: (id: InodeId) => Promise<void>,
): Promise<void> {
  const scheduled = async ({ inode }: Listed) => {
    if (inode.kind !== "file" || !inode.isCompleted || inode.persistence !== "NOT_PERSISTED")
      return;
    try {
      await schedule(inode.id);
    } catch (error) {
      // Moved or removed meanwhile.
      if (!isRockpoolError(error, "NOT_FOUND")) throw error;
    }
  };
  for await (const batch of everything(tree)) await Promise.all(batch.map(scheduled));
}

export type ConsistencyParts = {
  readonly mounts: () => MountTable;
  readonly ufs: UfsRegistry;
  /** Resolves when no change is pending for these paths in the under store. */
  readonly whenClear: (ufsPaths: readonly string[]) => Promise<void>;
  /** The current path and inode of an id; null when it was removed. */
  readonly current: (id: InodeId) => Listed | null;
};

/** Number of paths in the under store that are queried concurrently. */
const LOOKS_AT_ONCE = 16;

/**
 * The paths at and below a path that differ from the under store. It should have persisted files
 * with the same length, persisted directories, and nothing at unpersisted paths.
 * @param limit maximum number of paths to return
 */
export async function inconsistentPaths(
  tree: Tree,
  parts: ConsistencyParts,
  limit: number,
): Promise<readonly Path[]> {
  const found: Path[] = [];
  for await (const batch of everything(tree))
    for (let at = 0; at < batch.length && found.length < limit; at += LOOKS_AT_ONCE) {
      const some = batch.slice(at, at + LOOKS_AT_ONCE);
      const differ = await Promise.all(some.map((one) => isDifferent(one, parts)));
      for (const [place, { path }] of some.entries()) if (differ[place]) found.push(path);
    }
  return found.slice(0, limit);
}

async function isDifferent(listed: Listed, parts: ConsistencyParts): Promise<boolean> {
  if (await isAsStored(listed, parts)) return false;
  // A difference may come from a pending change: wait for that, and compare the current inode
  // again.
  await parts.whenClear([parts.mounts().resolve(listed.path).ufsPath]);
  const now = parts.current(listed.inode.id);
  return now !== null && !(await isAsStored(now, parts));
}

async function isAsStored({ path, inode }: Listed, parts: ConsistencyParts): Promise<boolean> {
  const { mount, ufsPath } = parts.mounts().resolve(path);
  const stored = await parts.ufs(mount.ufsUri).status(pathWithinStore(ufsPath));
  if (inode.kind === "directory") return inode.isInUfs === (stored?.isDirectory ?? false);
  if (inode.persistence !== "PERSISTED")
    return stored === null || versionsInStore(inode).length > 0;
  return stored !== null && !stored.isDirectory && stored.lengthBytes === inode.lengthBytes;
}
