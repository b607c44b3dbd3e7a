/**
 * Looks at what a removal would take, before it is journaled: entries that only the under store
 * knows, directories that the user may not change, and files whose only copies the cluster has.
 * @module
 */
import type { Path } from "../../common/path.ts";
import type { MasterState } from "../commands/state_machine.ts";
import { checkPersisted } from "../leader/pending_persists.ts";
import { freshnessFor, type UfsLoader } from "../leader/ufs_loader.ts";
import type { UnseenFiles } from "../leader/unseen_files.ts";
import type { Call, LoadMetadata, RemoveOptions } from "../model/api.ts";
import type { DirectoryInode } from "../model/inode.ts";
import { targetOf } from "../model/inode_tree.ts";
import { EXECUTE, mayAccess, WRITE } from "../model/permissions.ts";

export type RemovalParts = {
  readonly state: MasterState;
  readonly loader: Pick<UfsLoader, "ensureLoaded" | "ensureListed" | "whenLoadedWithin">;
  readonly unseen: Pick<UnseenFiles, "checkNone" | "noteFolderOf">;
  readonly mayRemoveTree: (
    call: Call,
    directory: DirectoryInode,
    load: LoadMetadata,
  ) => Promise<void>;
  readonly pause: () => Promise<void>;
};

/** @throws RockpoolError PERMISSION_DENIED, FAILED_PRECONDITION */
export async function checkRemoval(
  { state, loader, unseen, mayRemoveTree, pause }: RemovalParts,
  call: Call,
  path: Path,
  { isRecursive, isAlluxioOnly, isUnchecked = false }: RemoveOptions,
): Promise<void> {
  await loader.ensureLoaded(path, freshnessFor(call));
  const { view } = state;
  const target = targetOf(view.walk(path));
  const parent = target === null ? null : view.inode(target.parentId);
  // The check will refuse the removal, whatever is there.
  if (target === null || (parent !== null && !mayAccess(call.principal, parent, WRITE | EXECUTE)))
    return;
  if (target.kind === "directory") {
    const takesTree = isRecursive && !isAlluxioOnly;
    const isChecked = takesTree && !isUnchecked;
    if (isChecked) await loader.whenLoadedWithin(path);
    if (!isRecursive) await loader.ensureListed(target.id, freshnessFor(call));
    else if (!call.principal.isSuperuser)
      await mayRemoveTree(call, target, takesTree && isUnchecked ? "once" : "never");
    // A directory with mounts is refused later, so it is not checked here.
    if (isChecked && view.mounts().within(path).length === 0) await unseen.checkNone(path);
  } else if (!target.isCompleted) await unseen.noteFolderOf(path);
  // Last, since files may be completed meanwhile.
  const isReplacing = target.kind === "file" && target.replaces.length > 0;
  if (isAlluxioOnly && !(isUnchecked && isReplacing)) await checkPersisted(state, path, pause);
}
