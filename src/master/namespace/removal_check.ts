/**
 * Looks at what a removal would take, before it is journaled: entries that only the under store
 * knows, directories that the user may not change, and files whose only copies the cluster has.
 * @module
 */

import type { InodeId } from "../../base/common/ids.ts";
import { type Path, ROOT_PATH } from "../../base/common/path.ts";
import { Latch } from "../../base/world/waiting.ts";
import { firstResult } from "../commands/first_results.ts";
import type { CallParts } from "../leader/call_parts.ts";
import { checkEvictable } from "../leader/durability/object_metadata.ts";
import { checkPersisted } from "../leader/durability/pending_persists.ts";
import { Mounter } from "../leader/mounts/mount_checks.ts";
import { asStoreWait } from "../leader/store_wait.ts";
import { freshnessFor } from "../leader/sync/ufs_loader.ts";
import type { Call, LoadMetadata, RemoveOptions } from "../model/api.ts";
import type { Command } from "../model/command.ts";
import type { DirectoryInode } from "../model/inode.ts";
import { targetOf } from "../model/inode_tree.ts";
import { descendants } from "../model/listing.ts";
import { checkAccessTo, checkSticky, EXECUTE, mayAccess, WRITE } from "../model/permissions.ts";

type Removal = { readonly call: Call; readonly path: Path; readonly options: RemoveOptions };

/** @throws RockpoolError PERMISSION_DENIED, FAILED_PRECONDITION */
export async function removeChecked(parts: CallParts, removal: Removal): Promise<void> {
  const { state, proposer, loader, barrier, pause } = parts;
  const { call, path } = removal;
  const { unmounts = false, isUnchecked = false, isRecursive, isAlluxioOnly } = removal.options;
  const takesTree = isRecursive && !isAlluxioOnly;
  const command: Command =
    takesTree && isUnchecked
      ? { kind: "removeUnchecked", path }
      : { kind: "remove", path, isRecursive, isAlluxioOnly };
  if (unmounts && takesTree && !isUnchecked) {
    await loader.whenLoadedWithin(path);
    await parts.unseen.checkNone(path).catch((error: unknown) => proposer.refuse(error));
  }
  if (unmounts && (await unmountWithin(parts, removal))) return;
  const [held, removed] = [new Latch(), new Latch()];
  const prepare = async () => {
    await loader.ensureLoaded(path, freshnessFor(call));
    if (isOrdered(parts, removal)) await barrier.beforeDelete(call, path);
    if (!(await checkTaken(parts, removal))) return;
    // No file is completed there, or moved there, between the search and the removal.
    const holding = proposer.hold([path], () => {
      held.open();
      return removed.wait();
    });
    await Promise.race([held.wait(), holding]);
    await checkPersisted(state, path, pause);
    if (!isUnchecked) await checkEvictable(state.view, path, pause);
  };
  await parts.change(call, command, prepare).finally(removed.open);
  parts.reclaimer.wake();
}

/**
 * Unmounts all mounts at and below a path.
 * @returns whether the path itself was a mount point that this call, or an earlier attempt of it,
 * unmounted
 */
async function unmountWithin(parts: CallParts, { call, path, options }: Removal): Promise<boolean> {
  await parts.begin();
  const { principal, operationId } = call;
  const isDone = (command: Command) =>
    firstResult(parts.state.store, { principal, operationId, command }) !== null;
  if (isDone({ kind: "unmount", path })) {
    await parts.journal.readBarrier();
    return true;
  }
  // Mounts that are there now came after the removal.
  if (isDone({ kind: "removeUnchecked", path })) return false;
  parts.proposer.requireRemembered(call);
  for (const { path: inner } of parts.state.view.mounts().within(path)) {
    if (path === "/") break; // cannot be removed; the check refuses it later
    // Only the mount at the path itself uses the call's operation id, since others must not get
    // its result.
    const own = inner === path ? call : { ...call, operationId: null };
    await new Mounter(parts).unmount(own, inner as Path, options);
    if (inner === path) return true;
  }
  return false;
}

/** Whether a removal waits for earlier writes. One that is going to be refused does not. */
function isOrdered({ proposer }: CallParts, { call, path, options }: Removal): boolean {
  const { isRecursive, isAlluxioOnly, isUnchecked = false } = options;
  if (isAlluxioOnly || isUnchecked) return false;
  return proposer.isValid(call.principal, { kind: "remove", path, isRecursive, isAlluxioOnly });
}

/** @returns whether files that are on their way to the under store must be searched for */
async function checkTaken(
  parts: CallParts,
  { call, path, options: { isRecursive, isAlluxioOnly, isUnchecked = false } }: Removal,
): Promise<boolean> {
  const { state, loader, unseen } = parts;
  const { view } = state;
  const target = targetOf(view.walk(path));
  const parent = target === null ? null : view.inode(target.parentId);
  // The path may appear before the removal is journaled.
  if (target === null) return isAlluxioOnly;
  // The check will refuse the removal, whatever is there.
  if (parent !== null && !mayAccess(call.principal, parent, WRITE | EXECUTE)) return false;
  if (target.kind === "directory") {
    const takesTree = isRecursive && !isAlluxioOnly;
    const isChecked = takesTree && !isUnchecked;
    if (isChecked) await loader.whenLoadedWithin(path);
    if (!isRecursive) await loader.ensureListed(target.id, freshnessFor(call));
    else if (!call.principal.isSuperuser)
      await checkMayRemoveTree(parts, call, target, takesTree && isUnchecked ? "once" : "never");
    // A directory with mounts is refused later, so it is not checked here.
    if (isChecked && view.mounts().within(path).length === 0)
      await asStoreWait(call, unseen.checkNone(path));
  } else if (!isAlluxioOnly) await unseen.checkClosed(call);
  const isReplacing = target.kind === "file" && target.replaces.length > 0;
  // Below a read-only mount, no other removal gives a file up.
  const { isReadOnly } = view.mounts().resolve(path).mount;
  return isAlluxioOnly && !(isUnchecked && (isReplacing || isReadOnly));
}

/**
 * Checks that the caller may change every non-empty directory of a tree, which a removal requires.
 * @throws RockpoolError PERMISSION_DENIED
 */
export async function checkMayRemoveTree(
  { state: { view }, loader, pause }: CallParts,
  { principal }: Call,
  directory: DirectoryInode,
  load: LoadMetadata,
): Promise<void> {
  const prepare = async (id: InodeId) => {
    await loader.ensureListed(id, freshnessFor({ syncIntervalMs: -1 }, load));
    const [inode, path] = [view.inode(id), view.pathOf(id)];
    if (inode?.kind !== "directory" || path === null || inode.childCount === 0) return;
    checkAccessTo(principal, { path }, inode, WRITE | EXECUTE);
  };
  const top = { path: view.pathOf(directory.id) ?? ROOT_PATH, inode: directory };
  for await (const batch of descendants({ view, prepare, pause }, top))
    for (const entry of batch) {
      const parent = view.inode(entry.inode.parentId);
      if (parent !== null) checkSticky(principal, entry, parent, entry.inode);
    }
}
