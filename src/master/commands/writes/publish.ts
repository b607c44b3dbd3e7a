/**
 * Publishes a file: completes it, swaps it in for the file at its target, and ends its lease, all
 * in one entry. The one atomic replace of all front ends. Pure; see commands/context.ts.
 * @module
 */

import { crossMount } from "../../../base/common/cross_mount_error.ts";
import { fileIdOfBlock } from "../../../base/common/ids.ts";
import { encodingIn } from "../../../base/common/object_headers.ts";
import { isWithin, nameOf, type Path } from "../../../base/common/path.ts";
import { blocksForgotten, notStaged } from "../../../base/common/written_file_error.ts";
import { withMode } from "../../model/acl.ts";
import type { CommandOf } from "../../model/command.ts";
import { xattrForNewContent } from "../../model/edits/content_attributes.ts";
import { type FileInode, type Inode, versionsInStore } from "../../model/inode.ts";
import { type NamespaceView, targetOf, type Walk } from "../../model/inode_tree.ts";
import type { StoreAction } from "../../model/intent.ts";
import { steadyMsOf } from "../../model/journal_time.ts";
import { type Lease, openFileOf, removeLease, stagingPathsOf } from "../../model/lease.ts";
import { nodeIdOf, succeeding } from "../../model/node_index.ts";
import { checkOwner } from "../../model/permissions.ts";
import { specialBitsOf, withExtras, withSpecialBits } from "../../model/posix/attributes.ts";
import { otherPathsOf } from "../../model/posix/hard_links.ts";
import { SINCE } from "../../model/rules.ts";
import { pathOfUfs } from "../../model/store_paths.ts";
import { NO_VERSIONS } from "../../model/store_version.ts";
import { persistLater } from "../change.ts";
import {
  type ChangeContext,
  type CheckContext,
  checkMayChangeEntries,
  invalid,
  type Outcome,
} from "../context.ts";
import {
  checkCommitBlock,
  completeFile,
  completionOf,
  type FileCompletion,
  linkFile,
  toBePersisted,
} from "../create.ts";
import { checkUnchanged } from "../if_unchanged.ts";
import { afterWrite, checkSetPosixAttributes, setPosixAttributes } from "../posix/attributes.ts";
import { releaseNames, renewNames, restoreTimes } from "../posix/hard_links.ts";
import { detach } from "../remove.ts";
import { distrust } from "../unlink.ts";
import { checkXattrSize } from "../xattr.ts";
import { checkRevision, commitAmendment } from "./amend.ts";
import { checkLease, checkTarget, storedParents } from "./open.ts";

type Publish = CommandOf<"publishFile">;

export type PublishPlan = FileCompletion & {
  readonly lease: Lease;
  readonly to: Walk;
  /** Another file that has the name now. */
  readonly replaced: Inode | null;
  /** The file with its final name and attributes, but still incomplete. */
  readonly published: FileInode;
};

export function checkPublishFile(context: CheckContext, command: Publish): PublishPlan {
  const { view, mounts } = context;
  for (const seen of command.seen) checkUnchanged(context, { seen });
  const { lease, file, path } = checkLease(context, command);
  const { place, lastBlock, ufsLengthBytes, writtenBytes } = command;
  const target = place?.path ?? path;
  const to = view.walk(target);
  const isInPlace =
    target === path && (lease.placement === "named" || lease.placement === "shadow");
  // Claiming stored bytes without having staged them would give a user those of another.
  const mayClaim = isInPlace && context.principal.isSuperuser;
  checkRevision(file, command);
  const isAmended = file.extras?.edits !== undefined;
  if (ufsLengthBytes !== null && (isAmended || (command.staged === null && !mayClaim)))
    throw notStaged(target, ufsLengthBytes);
  if (!isInPlace) {
    const { blockSizeBytes } = file;
    const isOverwrite = place?.isOverwrite ?? false;
    checkTarget(
      withRightsOfOpen(context, file, to),
      { path: target, isOverwrite, isRecursive: false, blockSizeBytes },
      lease.placement,
    );
    if (lease.placement === "named") checkMayChangeEntries(context, view.walk(path));
    const from = lease.staging ? mounts.holding(lease.staging.ufsPath) : mounts.resolve(path).mount;
    if (from?.mountId !== mounts.resolve(target).mount.mountId) throw crossMount(path, target);
  }
  if (lastBlock !== null) {
    if (fileIdOfBlock(lastBlock.blockId) !== file.id)
      throw invalid(`Block ${lastBlock.blockId} is not one of ${path}`, "Write the file again");
    checkCommitBlock(context, lastBlock);
  }
  const isFromStart = !lease.holder.isPathOnly || lastBlock !== null;
  const { completion } = completionOf(context, file, command, isFromStart ? { lastBlock } : null);
  if (writtenBytes !== null && completion.lengthBytes !== writtenBytes)
    throw ufsLengthBytes === null
      ? blocksForgotten(path)
      : notStaged(mounts.resolve(target).ufsPath, ufsLengthBytes);
  const replaced = targetOf(to)?.id === file.id ? null : targetOf(to);
  if (lease.placement === "rewrite" && replaced !== null && command.mode !== null)
    checkOwner(context.principal, replaced, target);
  const published = publishedInode({ lease, file, to, replaced }, command, view.rules());
  if (published.xattr !== file.xattr) checkXattrSize(target, published.xattr);
  const changesStore =
    ufsLengthBytes !== null || (published.replaces.length > 0 && !keepsStored(lease, command));
  if (changesStore) mounts.checkWritable(target);
  return { lease, file, completion, to, replaced, published };
}

/** As with a descriptor, a later chmod or move does not take the right to rewrite a file. */
function withRightsOfOpen(context: CheckContext, file: FileInode, to: Walk): CheckContext {
  const old = targetOf(to);
  if (old === null || nodeIdOf(old) !== file.extras?.rewrites) return context;
  return { ...context, principal: { ...context.principal, isSuperuser: true } };
}

function publishedInode(
  { lease, file, to, replaced }: Pick<PublishPlan, "lease" | "file" | "to" | "replaced">,
  { xattr, mode, ttlMs }: Publish,
  rules: number,
): FileInode {
  const there = targetOf(to);
  const own = lease.placement === "rewrite" ? withExtras(file, { rewrites: undefined }) : file;
  const next = replaced === null ? own : inheriting(lease, replaced, own, rules);
  return {
    ...next,
    parentId: (to.inodes[to.names.length - 1] as Inode).id, // the check saw it exist
    name: nameOf(to.path),
    replaces: there === null ? NO_VERSIONS : versionsInStore(there),
    xattr: Object.keys(xattr).length === 0 ? next.xattr : { ...next.xattr, ...xattr },
    mode: mode === null ? next.mode : mode & 0o777,
    acl: mode === null ? next.acl : withMode(next.acl, mode),
    ttlMs: ttlMs ?? next.ttlMs,
  };
}

/** A file with what it takes over from the one that it replaces. */
function inheriting(
  { placement, shadowed }: Lease,
  old: Inode,
  file: FileInode,
  rules: number,
): FileInode {
  if (placement === "named") return file;
  if (placement === "rewrite") return asNextVersion(old, file, rules);
  if (shadowed === null) return succeeding(old, file);
  // A chmod or chown during the write has reached the old file.
  const owner = old.owner === shadowed.owner ? file.owner : old.owner;
  const group = old.group === shadowed.group ? file.group : old.group;
  const mode = old.mode === shadowed.mode ? file.mode : old.mode;
  const acl = mode === file.mode ? file.acl : withMode(file.acl, mode);
  const bits = owner === file.owner && group === file.group ? specialBitsOf(file) : 0;
  return succeeding(old, withSpecialBits({ ...file, owner, group, mode, acl }, bits));
}

function asNextVersion(old: Inode, file: FileInode, rules: number): FileInode {
  const { specialBits, atime, setMs } = old.extras ?? {};
  const change = { isRewrite: true, encoding: encodingIn(file.xattr), rules };
  return {
    ...withExtras(file, { nodeId: nodeIdOf(old), specialBits, atime, setMs }),
    accessedMs: old.accessedMs,
    createdMs: old.createdMs || file.createdMs,
    owner: old.owner,
    group: old.group,
    mode: old.mode,
    acl: old.acl,
    isPinned: old.isPinned,
    media: old.media,
    ttlMs: old.ttlMs,
    ttlAction: old.ttlAction,
    replicationMin: old.replicationMin,
    replicationMax: old.replicationMax,
    xattr: { ...xattrForNewContent(old.xattr, change), ...file.xattr },
  };
}

/** Whether the store keeps the old version until the new one is persisted. */
function keepsStored({ writeType }: Lease, { persistWaitMs }: Publish): boolean {
  return writeType === "async" || persistWaitMs >= 0;
}

export function publishFile(
  context: ChangeContext,
  plan: PublishPlan,
  command: Publish,
  isDeferred = false,
): Outcome {
  const { editor, timeMs } = context;
  const { lease, to, replaced, completion } = plan;
  const rewritten = lease.placement === "rewrite" ? replaced : null;
  const published =
    rewritten === null ? plan.published : afterWrite(context.principal, plan.published);
  const otherNames = rewritten === null ? [] : releaseNames(context, rewritten);
  const { path, ufsLengthBytes, contentHash, persistWaitMs } = command;
  const file = keepsStored(lease, command) ? published : { ...published, replaces: NO_VERSIONS };
  if (targetOf(to)?.id !== file.id) {
    const keepsTimes = rewritten !== null && editor.view.rules() >= SINCE.posixTimes;
    const directory = keepsTimes ? editor.directory(file.parentId) : null;
    if (replaced !== null) detach(context, editor.view.existing(replaced.id), "keep");
    if (lease.placement === "named") editor.unlink(plan.file, timeMs);
    // The stored version that it hid under its first name shows again.
    if (plan.file.replaces.length > 0) distrust(editor, plan.file.parentId);
    linkFile(context, file);
    if (directory !== null) restoreTimes(editor, directory);
  }
  removeLease(editor.transaction, lease);
  const pending = file.extras?.edits?.pending ?? null;
  const isAsyncPersist = persistWaitMs === 0 && pending === null;
  completeFile(
    context,
    { file, completion },
    { kind: "completeFile", path, ufsLengthBytes, contentHash, isAsyncPersist },
    isDeferred,
  );
  if (pending !== null) {
    const amended = commitAmendment(context, { file: editor.file(file.id), pending });
    if (persistWaitMs === 0) toBePersisted(context, amended, isDeferred);
  }
  if (otherNames.length > 0) renewNames(context, editor.view.currentId(file.id), otherNames);
  if (persistWaitMs > 0) {
    const nowMs = steadyMsOf(editor.state, timeMs);
    const fromMs = Math.min(nowMs + persistWaitMs, Number.MAX_SAFE_INTEGER);
    persistLater(context, { kind: "persistLater", fileId: file.id, fromMs, isDue: false });
  }
  return { value: { kind: "inode", id: file.id }, intentIds: [] };
}

type WithAttributes = CommandOf<"publishWithAttributes">;

export function checkWithAttributes(
  context: CheckContext,
  { change, attributes }: WithAttributes,
): PublishPlan {
  const plan = checkPublishFile(context, change);
  const { path } = plan.to;
  if (targetOf(plan.to)?.id !== change.fileId || storeChangeOfPublish(context, change) !== null)
    throw invalid(`${path} takes its attributes only after its publication`);
  checkSetPosixAttributes(context, { kind: "setPosixAttributes", path, ...attributes });
  return plan;
}

export function publishWithAttributes(
  context: ChangeContext,
  plan: PublishPlan,
  { change, attributes, isDeferred }: WithAttributes,
): Outcome {
  const { path } = plan.to;
  setPosixAttributes(context, plan.published, { kind: "setPosixAttributes", path, ...attributes });
  const published = context.editor.file(change.fileId);
  return publishFile(context, { ...plan, published }, change, isDeferred);
}

/** The store action that comes first, and the directories that it needs; see store_ops/plan.ts. */
export function storeChangeOfPublish(
  context: CheckContext,
  command: Publish,
): { readonly parents?: readonly Inode[]; readonly action: StoreAction } | null {
  const { fileId, staged, ufsLengthBytes: lengthBytes } = command;
  if (staged === null && (lengthBytes !== null || command.persistWaitMs >= 0)) return null;
  const { lease, to, published } = checkPublishFile(context, command);
  const { owner, group, mode, replaces: target } = published;
  const { ufsPath } = context.mounts.resolve(to.path);
  if (staged === null || lengthBytes === null) {
    if (target.length === 0 || keepsStored(lease, command)) return null;
    return { action: { kind: "removeVersions", ufsPath, versions: target } };
  }
  const stagingPaths = stagingPathsOf(context.view, lease);
  return {
    parents: storedParents(to.inodes.slice(0, to.names.length)),
    action: {
      kind: "publish",
      fileId,
      staged,
      stagingPaths,
      ufsPath,
      target,
      lengthBytes,
      owner,
      group,
      mode,
    },
  };
}

/** The paths on which a publication depends; see store_ops/footprint.ts. */
export function pathsOfPublish(
  view: NamespaceView,
  { fileId, place, seen, staged }: Publish,
): Path[] {
  const open = openFileOf(view, fileId);
  if (open === null) return [];
  const paths = [place?.path ?? open.path, open.path];
  // A reserved directory blocks its tree. The writer's own, such as an S3 upload, may be blocked.
  const mayReserve = (path: Path) => {
    const inode = targetOf(view.walk(path));
    return (
      inode?.kind !== "directory" || (inode.owner === open.lease.user && !isWithin(path, open.path))
    );
  };
  paths.push(...seen.map(({ path }) => path).filter(mayReserve));
  if (open.lease.placement === "rewrite")
    paths.push(...otherPathsOf(view, place?.path ?? open.path));
  if (staged?.kind === "upload") {
    const [origin = ""] = /^\w+:\/\/[^/]*/.exec(open.lease.staging?.ufsPath ?? "") ?? [];
    const first = pathOfUfs(view.mounts(), origin + staged.path);
    if (first !== null && mayReserve(first)) paths.push(first);
  }
  return [...new Set(paths)];
}
