/**
 * Looks at what a removal would take, before it is journaled: entries that only the under store
 * knows, directories that the user may not change, and files whose only copies the cluster has.
 * @module
 */
import type { Path } from "../../common/path.ts";
import type { MasterState } from "../commands/state_machine.ts";
import { checkEvictable } from "../leader/durability/object_metadata.ts";
import { checkPersisted } from "../leader/durability/pending_persists.ts";
import type { PersistBarrier } from "../leader/durability/persist_barrier.ts";
import type { Prepare, Proposer } from "../leader/proposer.ts";
import type { UnseenFiles } from "../leader/store_ops/unseen_files.ts";
import { freshnessFor, type UfsLoader } from "../leader/sync/ufs_loader.ts";
import type { Call, LoadMetadata, RemoveOptions } from "../model/api.ts";
import type { DirectoryInode } from "../model/inode.ts";
import { targetOf } from "../model/inode_tree.ts";
import { EXECUTE, mayAccess, WRITE } from "../model/permissions.ts";

type Removal = { readonly call: Call; readonly path: Path; readonly options: RemoveOptions };

export type RemovalParts = {
  readonly state: MasterState;
  readonly loader: Pick<UfsLoader, "ensureLoaded" | "ensureListed" | "whenLoadedWithin">;
  readonly unseen: Pick<UnseenFiles, "checkClosed" | "checkNone">;
  readonly proposer: Pick<Proposer, "hold" | "isValid">;
  readonly barrier: Pick<PersistBarrier, "beforeDelete">;
  readonly mayRemoveTree: (
    call: Call,
    directory: DirectoryInode,
    load: LoadMetadata,
  ) => Promise<void>;
  readonly pause: () => Promise<void>;
};

/**
 * @param remove journals the removal after `prepare`
 * @throws RockpoolError PERMISSION_DENIED, FAILED_PRECONDITION
 */
export async function removeChecked(
  parts: RemovalParts,
  { call, path, options }: Removal,
  remove: (prepare: Prepare) => Promise<unknown>,
): Promise<void> {
  const { state, proposer, pause } = parts;
  let release = () => {};
  const untilReleased = () =>
    new Promise<void>((resolve) => {
      release = resolve;
    });
  const prepare = async () => {
    await parts.loader.ensureLoaded(path, freshnessFor(call));
    if (isOrdered(parts, { call, path, options })) await parts.barrier.beforeDelete(call, path);
    if (!(await checkTaken(parts, { call, path, options }))) return;
    // No file is completed there, or moved there, between the search and the removal.
    await new Promise<void>((onHeld, onFailed) => {
      proposer
        .hold([path], () => {
          onHeld();
          return untilReleased();
        })
        .catch(onFailed);
    });
    await checkPersisted(state, path, pause);
    if (options.isUnchecked !== true) await checkEvictable(state.view, path, pause);
  };
  await remove(prepare).finally(() => release());
}

/** Whether a removal waits for earlier writes. One that is going to be refused does not. */
function isOrdered({ proposer }: RemovalParts, { call, path, options }: Removal): boolean {
  const { isRecursive, isAlluxioOnly, isUnchecked = false } = options;
  if (isAlluxioOnly || isUnchecked) return false;
  return proposer.isValid(call.principal, { kind: "remove", path, isRecursive, isAlluxioOnly });
}

/** @returns whether files that are on their way to the under store must be searched for */
async function checkTaken(
  { state, loader, unseen, mayRemoveTree }: RemovalParts,
  { call, path, options: { isRecursive, isAlluxioOnly, isUnchecked = false } }: Removal,
): Promise<boolean> {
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
      await mayRemoveTree(call, target, takesTree && isUnchecked ? "once" : "never");
    // A directory with mounts is refused later, so it is not checked here.
    if (isChecked && view.mounts().within(path).length === 0) await unseen.checkNone(path);
  } else if (!isAlluxioOnly) await unseen.checkClosed(call);
  const isReplacing = target.kind === "file" && target.replaces.length > 0;
  // Below a read-only mount, no other removal gives a file up.
  const { isReadOnly } = view.mounts().resolve(path).mount;
  return isAlluxioOnly && !(isUnchecked && (isReplacing || isReadOnly));
}
