/**
 * Commands that change inodes: rename, set attributes, schedule to persist. Pure; see
 * commands/context.ts for what a check and a change may do.
 * @module
 */
import { crossMount } from "../../common/cross_mount_error.ts";
import { RockpoolError } from "../../common/errors.ts";
import type { InodeId } from "../../common/ids.ts";
import { isWithin, type Path } from "../../common/path.ts";
import { withMode } from "../model/acl.ts";
import type { CommandOf } from "../model/command.ts";
import { type Inode, type MoveAction, versionsInStore } from "../model/inode.ts";
import { lastOf, targetOf, type Walk } from "../model/inode_tree.ts";
import {
  checkAccessTo,
  checkOwner,
  checkSuperuser,
  checkTraversal,
  WRITE,
} from "../model/permissions.ts";
import { asksForCopies } from "../model/replication_index.ts";
import { NO_VERSIONS } from "../model/store_version.ts";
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
import { detach, setAside } from "./remove.ts";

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
  const isKept = stored.length > 0 && isOnItsWay(editor, source, persists);
  const intentIds = renameInUfs(context, { source, to }, isKept);
  editor.unlink(source, timeMs);
  const name = to.names[to.names.length - 1] ?? "";
  const moved: Inode = { ...source, parentId: parent.id, name, modifiedMs: timeMs };
  const isHeir = isKept && moved.kind === "file";
  const after = isHeir ? { ...moved, replaces: [...moved.replaces, ...stored] } : moved;
  editor.link(parent.id, after, timeMs);
  const isWhole = after.kind === "file" && after.isCompleted;
  if (persists === true && isWhole && after.persistence === "NOT_PERSISTED")
    toBePersisted(context, after);
  return { value: { kind: "none" }, intentIds };
}

/**
 * Detaches the file that a rename replaces, and adds the intents for the under store.
 * @param isKept whether the store keeps that file until the renamed one gets there
 */
function renameInUfs(
  context: ChangeContext,
  { source, to }: { readonly source: Inode; readonly to: Walk },
  isKept: boolean,
): number[] {
  const { editor, timeMs } = context;
  const replaced = targetOf(to);
  const fromUfsPath = ufsPathOf(editor, source.id);
  const toUfsPath = editor.mounts().resolve(to.path).ufsPath;
  const places = { inodeId: source.id, fromUfsPath, toUfsPath };
  const makeParents = () => ensureInUfs(context, to.inodes.slice(0, to.names.length), true);
  const versions = versionsInStore(source);
  // Without an inode at the destination, a file with that name in the under store was put there by
  // others, and must not be replaced.
  const isTaken = replaced !== null && versionsInStore(replaced).length > 0;
  // A file that only workers have takes what it is to replace along, to a name that is free.
  const isMoved = source.isInUfs || (versions.length > 0 && !isTaken);
  // A rename in the under store replaces the destination atomically, so no removal is needed.
  if (replaced !== null && isMoved && isOnlyCached(editor, replaced)) {
    setAside(context, replaced);
    const action = { kind: "renameOver", ...places, replacedId: replaced.id } as const;
    return [...makeParents(), editor.addIntent(action, timeMs)];
  }
  const action = moveOf(editor.view.rules(), places, isTaken ? replaced : null);
  const inUfs = source.isInUfs || isKept ? "keep" : "removeTree";
  const intentIds = replaced === null ? [] : detach(context, replaced, inUfs);
  if (isMoved) intentIds.push(...makeParents(), editor.addIntent(action, timeMs));
  else if (versions.length > 0)
    intentIds.push(
      editor.addIntent({ kind: "removeVersions", ufsPath: fromUfsPath, versions }, timeMs),
    );
  return intentIds;
}

/** @param replaced the file of which the under store has a version at the new name */
function moveOf(
  rules: number,
  places: Pick<MoveAction, "inodeId" | "fromUfsPath" | "toUfsPath">,
  replaced: Inode | null,
): MoveAction {
  if (replaced === null) return { kind: rules >= 1 ? "renameNew" : "rename", ...places };
  if (rules < 6) return { kind: "rename", ...places };
  const versions = versionsInStore(replaced);
  return { kind: "renameOverVersions", ...places, versions, isExact: false };
}

/** Whether the under store is to get a file that it does not have yet. */
function isOnItsWay(editor: ChangeContext["editor"], source: Inode, persists?: boolean): boolean {
  if (source.kind === "directory" || source.persistence === "PERSISTED") return false;
  const isAwaited = source.persistence === "TO_BE_PERSISTED" || source.replaces.length > 0;
  return editor.view.rules() >= 4 && ((persists ?? !source.isCompleted) || isAwaited);
}

/** Whether the store's refusal of a rename must not cost the file that it replaces. */
function isOnlyCached(editor: ChangeContext["editor"], inode: Inode): boolean {
  // The store may have a file of others by now under a name that is being overwritten.
  const isKept = inode.kind === "file" && (inode.isCompleted || inode.replaces.length > 0);
  // It may also refuse a file that is just getting its name there.
  const isArriving = inode.persistence === "TO_BE_PERSISTED" && editor.view.rules() >= 6;
  return isKept && (!inode.isInUfs || isArriving) && editor.view.rules() >= 1;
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
  const isTimed = editor.view.rules() >= 2;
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
    editor.put(after);
    if (after.isPinned !== before.isPinned) editor.notePin(after);
    if (asksForCopies(before) || asksForCopies(after)) editor.noteCopies(after);
    if (before.isInUfs && (owner !== null || group !== null || mode !== null)) {
      const ufsPath = ufsPathOf(editor, id);
      intentIds.push(
        editor.addIntent({ kind: "setAttributes", ufsPath, owner, group, mode }, timeMs),
      );
    }
    if (command.isPersisted === true) markPersisted(context, id); // last: it may get another id
  }
  return { value: { kind: "none" }, intentIds };
}

export function setMedia(
  { editor }: ChangeContext,
  inodes: AttributePlan,
  { media }: CommandOf<"setMedia">,
): Outcome {
  for (const { id } of inodes) {
    const inode = editor.view.existing(id);
    if (inode.isPinned) editor.put({ ...inode, media });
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
    putInUfs(editor, {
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
