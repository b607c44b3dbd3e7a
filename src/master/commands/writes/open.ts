/**
 * Commands that grant and revoke write leases (model/lease.ts). Pure; see commands/context.ts for
 * what a check and a change may do.
 * @module
 */

import { RockpoolError } from "../../../base/common/errors.ts";
import type { InodeId } from "../../../base/common/ids.ts";
import { nameOf, type Path } from "../../../base/common/path.ts";
import { stagingPathIn } from "../../../base/common/staging.ts";
import { notTheWrittenFile } from "../../../base/common/written_file_error.ts";
import type { CommandOf } from "../../model/command.ts";
import { type FileInode, type Inode, NO_PARENT, versionsInStore } from "../../model/inode.ts";
import type { NamespaceEditor } from "../../model/inode_editor.ts";
import { lastOf, targetOf, type Walk } from "../../model/inode_tree.ts";
import {
  type Lease,
  leaseOf,
  leasesAt,
  type OpenFile,
  openFileOf,
  openFilesOn,
  putLease,
  removeLease,
} from "../../model/lease.ts";
import { nodeIdOf, succeeding } from "../../model/node_index.ts";
import { checkAccessTo, checkTraversal, mayAccess, WRITE } from "../../model/permissions.ts";
import { isRegularFile, withExtras } from "../../model/posix/attributes.ts";
import {
  type ChangeContext,
  type CheckContext,
  checkMayChangeEntries,
  ensureInUfs,
  invalid,
  NOTHING,
  type Outcome,
  ufsPathOf,
  walkToExisting,
} from "../context.ts";
import {
  addParents,
  alreadyCompleted,
  checkCreateFile,
  linkFile,
  MAKER_BITS,
  newFileInode,
} from "../create.ts";
import { detach } from "../remove.ts";

type Open = CommandOf<"openFile">;
type Written = { readonly fileId: InodeId; readonly path: Path };

export function checkOpenFile(context: CheckContext, { file, placement }: Open): Walk {
  return checkTarget(context, file, placement);
}

export function checkOpenReserved(
  context: CheckContext,
  { fileId, parentId, childVersion, change }: CommandOf<"openReserved">,
): Walk {
  const walk = checkOpenFile(context, change);
  const parent = walk.inodes[walk.names.length - 1];
  const isAsSeen =
    parent?.kind === "directory" && parent.id === parentId && parent.childVersion === childVersion;
  if (!isAsSeen || context.view.inode(fileId) !== null) throw notTheWrittenFile(walk.path);
  return walk;
}

export function reserveIds({ editor }: ChangeContext, { count }: CommandOf<"reserveIds">): Outcome {
  const first = editor.takeContainerId();
  editor.setIds({ ...editor.ids(), nextContainerId: Number(first) + count });
  return { value: { kind: "inode", id: first as InodeId }, intentIds: [] };
}

/** Checks that the principal may put a file at a path. */
export function checkTarget(
  context: CheckContext,
  target: Pick<Open["file"], "path" | "isOverwrite" | "isRecursive" | "blockSizeBytes">,
  placement: Lease["placement"],
): Walk {
  if (placement !== "rewrite" || !target.isOverwrite) return checkCreateFile(context, target);
  const walk = walkToExisting(context, target.path);
  const old = lastOf(walk);
  if (old.kind === "directory") return checkCreateFile(context, target);
  if (!isRegularFile(old))
    throw invalid(`${target.path} is not a regular file`, "Name one, or overwrite it instead");
  context.mounts.checkWritable(target.path);
  if (old.owner !== context.principal.user) checkAccessTo(context.principal, walk, old, WRITE);
  return walk;
}

export function openFile(
  context: ChangeContext,
  walk: Walk,
  command: Open,
  reservedId?: InodeId,
): Outcome {
  const { editor, principal } = context;
  const { holder, writeType, stagingKey } = command;
  const old = targetOf(walk);
  const hasComplete = old?.kind === "file" && old.isCompleted;
  const placement = command.placement === "shadow" && !hasComplete ? "named" : command.placement;
  const shadowed = placement === "shadow" ? old : null;
  const parentId = old?.parentId ?? addParents(context, walk, command.parentMode);
  const file = {
    ...newFileInode(context, parentId, nameOf(walk.path), command.file, reservedId),
    blockCount: command.takesBlock ? 1 : 0,
  };
  if (shadowed !== null)
    for (const earlier of openFilesOn(editor.view, shadowed)) editor.removeInode(earlier.file);
  if (placement === "named") takeName(context, file, old);
  else if (placement === "rewrite" && old !== null)
    editor.put({ ...withExtras(file, { rewrites: nodeIdOf(old) }), parentId: NO_PARENT });
  else editor.put({ ...file, parentId: NO_PARENT });
  if (holder.isPathOnly) forgetRevoked(editor, walk.path, holder.peer);
  putLease(editor.transaction, {
    fileId: file.id,
    path: walk.path,
    user: principal.user,
    holder,
    writeType,
    placement,
    shadowed,
    staging: writeType === "through" ? prepareStaging(context, file, stagingKey) : null,
  });
  return { value: { kind: "inode", id: file.id }, intentIds: [] };
}

/** The store keeps its version of the old file until the new one is published. */
function takeName(context: ChangeContext, file: FileInode, old: Inode | null): void {
  if (old !== null) detach(context, old, "keep");
  linkFile(
    context,
    old === null ? file : succeeding(old, { ...file, replaces: versionsInStore(old) }),
  );
}

/** Bytes are staged in the file's own directory, whose disk, permissions and policies they need. */
function prepareStaging(context: ChangeContext, { id, parentId }: FileInode, key: string) {
  const { editor } = context;
  const parents = storedParents(editor.view.chainOf(parentId) ?? []);
  const { id: directoryId, isInUfs } = parents.at(-1) as Inode; // the root is stored
  if (!isInUfs) ensureInUfs(context, parents, true);
  return { key, directoryId, ufsPath: stagingPathIn(ufsPathOf(editor, directoryId), key, id) };
}

/**
 * The directories that the store must have before a file is put below them. Only root could write
 * into a read-only one, so that is left to the file's rename, which gives it a default mode.
 */
export function storedParents(chain: readonly Inode[]): readonly Inode[] {
  const storedCount = chain.findLastIndex(({ isInUfs }) => isInUfs) + 1;
  const end = chain.findIndex(
    ({ mode }, at) => at >= storedCount && (mode & MAKER_BITS) !== MAKER_BITS,
  );
  return end < 0 ? chain : chain.slice(0, end);
}

/** Keeps one revoked lease for a client that opens a path again and again without closing it. */
function forgetRevoked({ view, transaction }: NamespaceEditor, path: Path, peer: string): void {
  const isRevoked = ({ holder, fileId }: Lease) =>
    holder.peer === peer && view.inode(fileId) === null;
  for (const lease of leasesAt(view, path).filter(isRevoked).slice(0, -1))
    removeLease(transaction, lease);
}

function notOpen({ view }: CheckContext, { fileId, path }: Written): RockpoolError {
  const file = view.inode(view.currentId(fileId));
  return file?.kind === "file" && file.isCompleted
    ? alreadyCompleted(file)
    : notTheWrittenFile(path);
}

function notTheHolder({ principal }: CheckContext, { user }: Lease, path: Path): RockpoolError {
  return new RockpoolError(
    "PERMISSION_DENIED",
    `Permission denied: user=${principal.user}, access=-w-, path=${path}`,
    `Only ${user} may continue to write it`,
  );
}

function isHolder({ principal }: CheckContext, lease: Lease): boolean {
  return principal.isSuperuser || principal.user === lease.user;
}

/**
 * The holder may go on whatever has become of the file's mode and path.
 * @throws RockpoolError NOT_FOUND when the lease is revoked; ALREADY_EXISTS after the publication
 */
export function checkLease(context: CheckContext, written: Written): OpenFile {
  const { view, principal } = context;
  const open = openFileOf(view, written.fileId);
  if (open === null) throw notOpen(context, written);
  if (isHolder(context, open.lease)) return open;
  if (open.lease.placement !== "named" || !mayAccess(principal, open.file, WRITE))
    throw notTheHolder(context, open.lease, written.path);
  checkTraversal(principal, view.walk(open.path));
  return open;
}

export function checkRevokeLease(context: CheckContext, written: Written): Lease {
  const lease = leaseOf(context.view, written.fileId);
  if (lease === null) throw notOpen(context, written);
  if (isHolder(context, lease)) return lease;
  const path = context.view.pathOf(lease.fileId);
  if (path === null) throw notTheHolder(context, lease, written.path);
  checkMayChangeEntries(context, walkToExisting(context, path));
  return lease;
}

export function revokeLease(
  context: ChangeContext,
  lease: Lease,
  { keepsRow }: CommandOf<"revokeLease">,
): Outcome {
  const { editor } = context;
  const file = editor.view.inode(lease.fileId);
  if (file?.parentId === NO_PARENT) editor.removeInode(file);
  // A file in a deleted tree goes with that.
  else if (file !== null && editor.view.chainOf(file.id) !== null) detach(context, file, "keep");
  if (!keepsRow) removeLease(editor.transaction, lease);
  return NOTHING;
}
