/**
 * Commands that change inodes: rename, set attributes, schedule to persist. Pure; see
 * commands/context.ts for what a check and a change may do.
 * @module
 */

import { crossMount } from "../../base/common/cross_mount_error.ts";
import { RockpoolError } from "../../base/common/errors.ts";
import type { InodeId } from "../../base/common/ids.ts";
import { isWithin, type Path } from "../../base/common/path.ts";
import { withMode } from "../model/acl.ts";
import type { CommandOf } from "../model/command.ts";
import { dependsOnStore, shownPersistenceOf } from "../model/edits/revisions.ts";
import { type Inode, isStored, versionsInStore } from "../model/inode.ts";
import { lastOf, targetOf, type Walk } from "../model/inode_tree.ts";
import {
  checkAccessTo,
  checkOwner,
  checkSuperuser,
  checkTraversal,
  WRITE,
} from "../model/permissions.ts";
import { persistWaitKey } from "../model/persist_wait_index.ts";
import { isMetadataOnly, withSpecialBits } from "../model/posix/attributes.ts";
import { isHardLinked } from "../model/posix/hard_links.ts";
import { asksForCopies } from "../model/replication_index.ts";
import { reserves, SINCE } from "../model/rules.ts";
import { NO_VERSIONS } from "../model/store_version.ts";
import { noteStored } from "../model/stored_times.ts";
import {
  type ChangeContext,
  type CheckContext,
  checkMayChangeEntries,
  checkName,
  checkParentOfMissing,
  ensureInUfs,
  invalid,
  NOTHING,
  notFound,
  type Outcome,
  ufsPathOf,
  walkToExisting,
  withTimes,
} from "./context.ts";
import { putInUfs, toBePersisted } from "./create.ts";
import { attributesChanged, keepingMtime, statusChanged } from "./posix/attributes.ts";
import { withSetTimes } from "./posix/deferred_changes.ts";
import { checkRemove, detach } from "./remove.ts";

export type RenamePlan = {
  readonly source: Inode;
  /** Null: the paths are the same, and there is nothing to do. */
  readonly to: Walk | null;
};

function checkRenamePaths(path: Path, dstPath: Path): void {
  if (path === "/") throw invalid("The root directory cannot be renamed", "Rename what is in it");
  if (dstPath === "/")
    throw invalid("Cannot rename a path to the root directory", "Choose a path below it");
  if (path !== dstPath && isWithin(path, dstPath))
    throw invalid(
      `Cannot rename because ${path} is a prefix of ${dstPath}`,
      "Choose a path outside of it",
    );
}

export function checkRename(
  context: CheckContext,
  command: CommandOf<"rename" | "renameToPersist">,
): RenamePlan {
  const { path, dstPath, isOverwrite } = command;
  checkRenamePaths(path, dstPath);
  const from = walkToExisting(context, path);
  const source = lastOf(from);
  if (path === dstPath) return { source, to: null };
  const to = context.view.walk(dstPath);
  checkTraversal(context.principal, to);
  context.mounts.checkNoneWithin(path, "rename");
  const { mount } = context.mounts.checkWritable(path);
  if (context.mounts.checkWritable(dstPath).mount.mountId !== mount.mountId)
    throw crossMount(path, dstPath);
  checkMayChangeEntries(context, from);
  const replaced = targetOf(to);
  if (command.replacesDirectory && source.kind === "directory" && replaced?.kind === "directory") {
    checkRemove(context, { path: dstPath, isRecursive: false, isAlluxioOnly: false });
    return { source, to };
  }
  if (replaced !== null && !(isOverwrite && replaced.kind === "file" && source.kind === "file"))
    throw new RockpoolError(
      "ALREADY_EXISTS",
      `Cannot rename because destination already exists. src: ${path} dst: ${dstPath}`,
      "Choose another destination, or remove it first",
    );
  if (replaced !== null) {
    checkMayChangeEntries(context, to);
    return { source, to };
  }
  checkName(dstPath);
  if (to.missing.length > 1) throw notFound(`/${to.names.slice(0, -1).join("/")}`);
  checkParentOfMissing(context, to, "File", false);
  return { source, to };
}

/**
 * @param persists whether the file is to be persisted: now, or when it is completed. Left out: what
 * is known of it tells, and one that is being written may be.
 */
export function rename(
  context: ChangeContext,
  { source, to }: RenamePlan,
  persists?: boolean,
): Outcome {
  if (to === null) return NOTHING;
  const { editor, timeMs } = context;
  const replaced = targetOf(to);
  const parent = to.inodes[to.names.length - 1] as Inode; // the check saw it exist
  const stored = replaced === null ? NO_VERSIONS : versionsInStore(replaced);
  const isKept =
    stored.length > 0 && !dependsOnStore(source) && isOnItsWay(editor.view, source, persists);
  const intentIds = reserves(editor.view)
    ? []
    : context.replay.rename(context, { source, to }, isKept);
  if (reserves(editor.view)) {
    if (isMovedInStore(source, replaced))
      ensureInUfs(context, to.inodes.slice(0, to.names.length), false);
    if (replaced !== null) detach(context, replaced);
  }
  // The replaced file may have been another name of this one.
  const current = isHardLinked(source) ? editor.file(source.id) : source;
  editor.unlink(current, timeMs);
  const name = to.names[to.names.length - 1] ?? "";
  const moved: Inode = {
    ...keepingMtime(context, current),
    parentId: parent.id,
    name,
    modifiedMs: timeMs,
  };
  const isHeir = isKept && moved.kind === "file";
  const after = isHeir ? { ...moved, replaces: [...moved.replaces, ...stored] } : moved;
  editor.link(parent.id, after, timeMs);
  const isWhole = after.kind === "file" && after.isCompleted;
  if (persists === true && isWhole && after.persistence === "NOT_PERSISTED")
    toBePersisted(context, after);
  if (isHardLinked(after)) statusChanged(context, after);
  return { value: { kind: "none" }, intentIds };
}

/** An unpersisted file takes the version that it replaces along, unless the new name has one. */
export function isMovedInStore(source: Inode, replaced: Inode | null): boolean {
  if (source.isInUfs || dependsOnStore(source)) return true;
  return isStored(source) && (replaced === null || !isStored(replaced));
}

/** Whether the under store is to get a file that it does not have yet. */
export function isOnItsWay(view: CheckContext["view"], source: Inode, persists?: boolean): boolean {
  if (source.kind === "directory" || source.persistence === "PERSISTED") return false;
  if (isMetadataOnly(source)) return false;
  const isAwaited = shownPersistenceOf(source) === "TO_BE_PERSISTED" || source.replaces.length > 0;
  return (
    view.rules() >= SINCE.persistingRenames && ((persists ?? !source.isCompleted) || isAwaited)
  );
}

/** Changes no attribute. */
export const NO_ATTRIBUTES: Omit<CommandOf<"setAttribute">, "kind" | "ids"> = {
  owner: null,
  group: null,
  mode: null,
  isPinned: null,
  isPersisted: null,
  replicationMin: null,
  replicationMax: null,
  ttlMs: null,
  ttlAction: null,
};

export function unpinning(ids: readonly InodeId[]): CommandOf<"setAttribute"> {
  return { kind: "setAttribute", ids, ...NO_ATTRIBUTES, isPinned: false, replicationMin: 0 };
}

export type AttributePlan = readonly Inode[];

export function checkSetAttribute(
  context: CheckContext,
  command: CommandOf<"setAttribute">,
): AttributePlan {
  return checkEach(context, command.ids, (inode, walk) => {
    checkAttributesOf(context, command, inode, walk);
    // Pins, numbers of copies and TTLs concern only the cache, so read-only mounts allow them.
    if (isForStore(command)) context.mounts.checkWritable(walk.path);
    return inode;
  });
}

export function checkSetMedia(
  context: CheckContext,
  { ids }: CommandOf<"setMedia">,
): AttributePlan {
  return checkEach(context, ids, (inode, walk) => {
    checkAccessTo(context.principal, walk, inode, WRITE);
    return inode;
  });
}

/**
 * Checks a change of many inodes; skips those that no longer exist.
 * @param check checks one inode; traversal of its path is already checked
 * @throws RockpoolError NOT_FOUND when none is left
 */
export function checkEach<T>(
  { principal, view }: CheckContext,
  ids: readonly InodeId[],
  check: (inode: Inode, walk: Walk) => T,
): readonly T[] {
  const checked: T[] = [];
  // A listing may yield an inode twice when it is moved meanwhile.
  for (const id of new Set(ids)) {
    const chain = view.chainOf(id);
    if (chain === null) continue;
    const inode = chain[chain.length - 1] as Inode; // a chain ends with what it leads to
    const path = view.pathOf(id) as Path; // it has a chain
    const walk: Walk = { path, names: [], inodes: chain, missing: [] };
    checkTraversal(principal, walk);
    checked.push(check(inode, walk));
  }
  if (checked.length === 0) throw notFound(`inode ${ids.join()}`);
  return checked;
}

/** Whether the change also affects the under store. */
function isForStore({ owner, group, mode, isPersisted }: CommandOf<"setAttribute">): boolean {
  return owner !== null || group !== null || mode !== null || isPersisted !== null;
}

function checkAttributesOf(
  { principal }: CheckContext,
  command: CommandOf<"setAttribute">,
  inode: Inode,
  walk: Walk,
): void {
  if (command.owner !== null) checkSuperuser(principal);
  const isPosix = command.owner !== null || command.group !== null || command.mode !== null;
  if (isPosix) checkOwner(principal, inode, walk.path);
  else checkAccessTo(principal, walk, inode, WRITE);
  if (command.isPersisted === true && inode.kind === "file" && !inode.isCompleted)
    throw invalid(`File ${walk.path} is not complete`, "Complete it first");
  if (command.isPersisted === false && inode.persistence === "PERSISTED")
    throw invalid(`Path ${walk.path} is persisted, which cannot be undone`, "");
}

export function setAttribute(
  context: ChangeContext,
  inodes: AttributePlan,
  command: CommandOf<"setAttribute">,
): Outcome {
  const { editor, timeMs } = context;
  const intentIds: number[] = [];
  const { owner, group, mode } = command;
  const isTimed = editor.view.rules() >= SINCE.knownCreationTimes;
  for (const { id } of inodes) {
    const before = editor.view.existing(id);
    const after: Inode = {
      // A time to live counts from the creation, so it must not be unknown.
      ...(isTimed && before.createdMs === 0 ? withTimes(before, timeMs) : before),
      owner: owner ?? before.owner,
      group: group ?? before.group,
      mode: mode === null ? before.mode : mode & 0o777,
      acl: mode === null ? before.acl : withMode(before.acl, mode),
      isPinned: command.isPinned ?? before.isPinned,
      // A new pin names its own media, by another command.
      media: command.isPinned === null ? before.media : [],
      replicationMin: command.replicationMin ?? before.replicationMin,
      replicationMax: command.replicationMax ?? before.replicationMax,
      ttlMs: command.ttlMs ?? before.ttlMs,
      ttlAction: command.ttlAction ?? before.ttlAction,
    };
    // Only `setPosixAttributes` checks whether a program may keep its privileges.
    const isGuarded = (owner ?? group ?? mode) !== null && after.kind === "file";
    const changed = isGuarded ? withSetTimes(context, withSpecialBits(after, 0), command) : after;
    editor.put(changed);
    intentIds.push(...attributesChanged(context, changed));
    if (after.isPinned !== before.isPinned) editor.notePin(after);
    if (asksForCopies(before) || asksForCopies(after)) editor.noteCopies(after);
    if (before.isInUfs && (owner !== null || group !== null || mode !== null)) {
      const ufsPath = ufsPathOf(editor, id);
      intentIds.push(
        editor.addIntent({ kind: "setAttributes", ufsPath, owner, group, mode }, timeMs),
      );
    }
    const setsTtl = (command.ttlMs ?? command.ttlAction) !== null && after.ttlMs >= 0;
    if (setsTtl && after.ttlAction === "DELETE") noteStored(editor, ufsPathOf(editor, id), timeMs);
    if (command.isPersisted === true) markPersisted(context, id); // last: it may get another id
  }
  return { value: { kind: "none" }, intentIds };
}

export function setMedia(
  context: ChangeContext,
  inodes: AttributePlan,
  { media }: CommandOf<"setMedia">,
): Outcome {
  const { editor } = context;
  for (const { id } of inodes) {
    const inode = editor.view.existing(id);
    if (!inode.isPinned) continue;
    editor.put({ ...inode, media });
    attributesChanged(context, editor.view.existing(id));
  }
  return NOTHING;
}

/** Marks a file or directory as persisted when the caller asserts that the under store has it. */
function markPersisted(context: ChangeContext, id: InodeId): void {
  const { editor } = context;
  const inode = editor.view.existing(id);
  if (inode.persistence === "TO_BE_PERSISTED") editor.removePersist(id);
  ensureInUfs(context, editor.view.chainOf(id) ?? [], false);
  if (inode.kind === "file")
    putInUfs(context, {
      ...inode,
      persistence: "PERSISTED",
      isInUfs: true,
      replaces: NO_VERSIONS,
    });
}

export function checkSchedulePersist(
  context: CheckContext,
  { path }: CommandOf<"schedulePersist">,
): Inode {
  const walk = walkToExisting(context, path);
  const inode = lastOf(walk);
  checkAccessTo(context.principal, walk, inode, WRITE);
  context.mounts.checkWritable(path);
  if (inode.kind === "file" && !inode.isCompleted)
    throw invalid(
      `Cannot persist an incomplete Alluxio file: ${path}`,
      "Wait until it has been written",
    );
  return inode;
}

export function schedulePersist(context: ChangeContext, inode: Inode): Outcome {
  if (inode.kind === "directory") {
    const chain = context.editor.view.chainOf(inode.id) ?? [];
    return { value: { kind: "none" }, intentIds: ensureInUfs(context, chain, true) };
  }
  if (inode.persistence === "NOT_PERSISTED") toBePersisted(context, inode);
  return NOTHING;
}

/** Persists a file at or after a given time. */
export function persistLater(
  context: ChangeContext,
  { isDue, ...wait }: CommandOf<"persistLater">,
): Outcome {
  const { editor } = context;
  if (!isDue) {
    editor.transaction.put(persistWaitKey(wait), new Uint8Array(0));
    return NOTHING;
  }
  editor.transaction.remove(persistWaitKey(wait));
  const file = editor.view.inode(editor.view.currentId(wait.fileId));
  const path = file === null ? null : editor.view.pathOf(file.id);
  if (file?.kind !== "file" || path === null || editor.mounts().resolve(path).mount.isReadOnly)
    return NOTHING;
  if (file.isCompleted && file.persistence === "NOT_PERSISTED") toBePersisted(context, file);
  return NOTHING;
}
