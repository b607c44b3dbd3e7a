/**
 * Maintenance of a tree that does not change the namespace: freeing cached blocks, persisting, and
 * comparing with the under store.
 * @module
 */

import { RockpoolError } from "../../base/common/errors.ts";
import type { Path } from "../../base/common/path.ts";
import { pathWithinStore } from "../../ufs/ufs_uri.ts";
import { unpinning } from "../commands/change.ts";
import { freshnessFor } from "../leader/sync/ufs_loader.ts";
import type { Call } from "../model/api.ts";
import { blockIdsOf } from "../model/file_blocks.ts";
import {
  type DirectoryInode,
  type FileInode,
  type Inode,
  versionsInStore,
} from "../model/inode.ts";
import { targetOf } from "../model/inode_tree.ts";
import { type Listed, subtree } from "../model/listing.ts";
import { checkAccessTo, EXECUTE, READ } from "../model/permissions.ts";
import { primaryOf, siblingsOf } from "../model/posix/hard_links.ts";
import { isHeld } from "../model/replication_index.ts";
import type { NamespaceParts } from "./namespace_reader.ts";

/** Its walk throws where the caller may not list, since a partial result would be wrong. */
async function treeAt({ reader }: NamespaceParts, call: Call, path: Path) {
  const inode = await reader.beginListing(call, path, "once");
  const mayEnter = (directory: DirectoryInode) => {
    checkAccessTo(call.principal, { path }, directory, READ | EXECUTE);
    return true;
  };
  if (inode.kind === "directory") mayEnter(inode);
  const parts = { ...reader.listingParts(call, "never"), mayEnter };
  return { inode, walk: () => subtree(parts, path, inode) };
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
 * @throws RockpoolError FAILED_PRECONDITION for a file that is not persisted, or pinned and not
 * `isForced`
 */
export async function freeTree(
  parts: NamespaceParts,
  call: Call,
  path: Path,
  options: { readonly isRecursive: boolean; readonly isForced: boolean },
): Promise<void> {
  const { inode, walk } = await treeAt(parts, call, path);
  if (inode.kind === "directory" && inode.childCount > 0 && !options.isRecursive)
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `Cannot free directory ${path} which is not empty. Please set the "recursive" flag of free operation to true`,
    );
  for await (const batch of walk())
    for (const one of batch) {
      checkAccessTo(call.principal, one, one.inode, READ);
      checkFreeable(one, options.isForced);
    }
  for await (const batch of walk()) {
    // Files that became unpersisted since the check are skipped.
    const files = batch
      .map(({ inode: one }) => primaryOf(parts.state.view, one))
      .filter((one) => isFreeable(one, options.isForced));
    const pinned = files.filter(isHeld).map(({ id }) => id);
    if (pinned.length > 0) await parts.change({ ...call, operationId: null }, unpinning(pinned));
    for (const file of files) parts.blocks.blocksRemoved(blockIdsOf(file));
  }
}

function isFreeable(inode: Inode, isForced: boolean): inode is FileInode {
  if (inode.kind !== "file" || inode.persistence !== "PERSISTED") return false;
  return isForced || !isHeld(inode);
}

/** @param waitMs delay before a file is persisted */
export async function persistAt(
  { journal, state: { view }, proposer, loader, waits, staging, begin, change }: NamespaceParts,
  call: Call,
  path: Path,
  waitMs = 0,
): Promise<void> {
  const command = { kind: "schedulePersist", path } as const;
  await begin();
  await loader.ensureLoaded(path, freshnessFor(call));
  const target = targetOf(view.walk(path));
  if (target?.kind === "file" && waitMs > 0) {
    await journal.readBarrier();
    proposer.check(call.principal, command);
    await waits.begin(target.id, waitMs);
  } else await change(call, command);
  const file = target && view.inode(target.id);
  if (file?.kind === "file") staging.release([file, ...siblingsOf(view, file)].map(({ id }) => id));
}

/** Number of paths in the under store that are queried concurrently. */
const LOOKS_AT_ONCE = 16;
/** Maximum number of paths in one result of checkConsistency. */
const INCONSISTENT_MAX = 10_000;

/**
 * The paths at and below a path that differ from the under store. It should have persisted files
 * with the same length, persisted directories, and nothing at unpersisted paths.
 */
export async function inconsistentPaths(
  parts: NamespaceParts,
  call: Call,
  top: Path,
): Promise<readonly Path[]> {
  const { walk } = await treeAt(parts, call, top);
  const found: Path[] = [];
  for await (const batch of walk())
    for (let at = 0; at < batch.length && found.length < INCONSISTENT_MAX; at += LOOKS_AT_ONCE) {
      const some = batch.slice(at, at + LOOKS_AT_ONCE);
      const differ = await Promise.all(some.map((one) => isDifferent(one, parts)));
      for (const [place, { path }] of some.entries()) if (differ[place]) found.push(path);
    }
  return found.slice(0, INCONSISTENT_MAX);
}

async function isDifferent(listed: Listed, parts: NamespaceParts): Promise<boolean> {
  if (await isAsStored(listed, parts)) return false;
  // A difference may come from a pending change: wait for that, and compare the current inode
  // again.
  const { view } = parts.state;
  await parts.intents.whenClear([view.mounts().resolve(listed.path).ufsPath]);
  const [inode, path] = [view.inode(listed.inode.id), view.pathOf(listed.inode.id)];
  return inode !== null && path !== null && !(await isAsStored({ inode, path }, parts));
}

async function isAsStored({ path, inode }: Listed, parts: NamespaceParts): Promise<boolean> {
  const { mount, ufsPath } = parts.state.view.mounts().resolve(path);
  const stored = await parts.ufs(mount.ufsUri).status(pathWithinStore(ufsPath));
  if (inode.kind === "directory") return inode.isInUfs === (stored?.isDirectory ?? false);
  if (inode.persistence !== "PERSISTED")
    return stored === null || versionsInStore(inode).length > 0;
  return stored !== null && !stored.isDirectory && stored.lengthBytes === inode.lengthBytes;
}
