/**
 * Adds names to a file, and keeps them in step (model/posix/hard_links.ts). Pure; see
 * commands/context.ts.
 * @module
 */
import { RockpoolError } from "../../../base/common/errors.ts";
import { fileIdOf, type InodeId } from "../../../base/common/ids.ts";
import { nameOf } from "../../../base/common/path.ts";
import type { CommandOf } from "../../model/command.ts";
import { type FileInode, type Inode, isStored, versionsInStore } from "../../model/inode.ts";
import { lastOf } from "../../model/inode_tree.ts";
import { openFilesOn, putLease, removeLease } from "../../model/lease.ts";
import { nodeIdOf } from "../../model/node_index.ts";
import { mayAccess, notPermitted, READ, WRITE } from "../../model/permissions.ts";
import { withExtras } from "../../model/posix/attributes.ts";
import {
  isHardLinked,
  NAMES_MAX,
  primaryOf,
  setOtherNames,
  siblingsOf,
  withoutLinks,
} from "../../model/posix/hard_links.ts";
import { NO_VERSIONS } from "../../model/store_version.ts";
import { type ChangeContext, type CheckContext, type Outcome, walkToExisting } from "../context.ts";
import { toBePersisted } from "../create.ts";
import { statusChanged } from "./attributes.ts";
import { checkNewName } from "./special_files.ts";

/** The fields that belong to a name rather than to its file. */
type Place = Pick<FileInode, "parentId" | "name" | "ttlMs" | "ttlAction">;
type LinkPlan = { readonly primary: FileInode; readonly place: Place };

export function placeOf({ parentId, name, ttlMs, ttlAction }: Place): Place {
  return { parentId, name, ttlMs, ttlAction };
}

export function checkLink(context: CheckContext, { path, dstPath }: CommandOf<"link">): LinkPlan {
  const { view, mounts, principal } = context;
  const source = lastOf(walkToExisting(context, path));
  const parentId = lastOf(checkNewName(context, dstPath)).id;
  const refuse = (why: string, remedy: string, reason: RockpoolError["reason"] = null) =>
    new RockpoolError("FAILED_PRECONDITION", `Cannot link to ${path}: ${why}`, remedy, { reason });
  if (source.kind === "directory")
    throw notPermitted(principal, `may not link to the directory ${path}`, "Use a symbolic link");
  if (mounts.resolve(path).mount.mountId !== mounts.resolve(dstPath).mount.mountId)
    throw refuse(`${dstPath} is in another under store`, "Copy it", "CROSS_MOUNT");
  // As with Linux's fs.protected_hardlinks.
  if (principal.user !== source.owner && !mayAccess(principal, source, READ | WRITE))
    throw notPermitted(principal, `may not link to ${path}`, "Ask for read and write access");
  if (!source.isCompleted) throw refuse("it is being written", "Close it first");
  const primary = primaryOf(view, source);
  if (1 + (primary.extras?.otherNames?.length ?? 0) >= NAMES_MAX)
    throw refuse(`it has ${NAMES_MAX} names`, "Copy it", "TOO_MANY_LINKS");
  return { primary, place: { ...placeOf(source), parentId, name: nameOf(dstPath) } };
}

export function link(context: ChangeContext, { primary, place }: LinkPlan): Outcome {
  const { editor, timeMs } = context;
  const added = newName(context, primary, place);
  editor.link(place.parentId, added, timeMs);
  setOtherNames(editor, primary, [...(primary.extras?.otherNames ?? []), added.id]);
  statusChanged(context, primary);
  queueCopy(context, added.id);
  return { value: { kind: "inode", id: added.id }, intentIds: [] };
}

/** A name of which the store has no copy yet. */
export function newName({ editor }: ChangeContext, primary: FileInode, place: Place): FileInode {
  const { special, specialBits, atime, mtime } = primary.extras ?? {};
  const name: FileInode = {
    ...primary,
    ...placeOf(place),
    id: fileIdOf(editor.takeContainerId()),
    persistence: "NOT_PERSISTED",
    isInUfs: false,
    ufsFingerprint: "",
    replaces: NO_VERSIONS,
    blockCount: 0,
    lostSequences: [],
    formerId: null,
    extras: undefined,
  };
  return withExtras(name, { special, specialBits, atime, mtime, linkOf: nodeIdOf(primary) });
}

/** Queues a name to be persisted, unless the file is only cached. */
export function queueCopy(context: ChangeContext, id: InodeId): void {
  const name = context.editor.file(id);
  const primary = primaryOf(context.editor.view, name);
  const isWanted = primary.persistence !== "NOT_PERSISTED" || isStored(primary) || isStored(name);
  if (isWanted && name.persistence === "NOT_PERSISTED") toBePersisted(context, name);
}

/** Points a directory entry at another inode of the same file. The directory's times stay. */
export function rebind(
  { editor, timeMs }: ChangeContext,
  before: FileInode,
  after: FileInode,
): void {
  const directory = editor.directory(before.parentId);
  // An overwrite that is under way is meant for the name.
  for (const { lease } of openFilesOn(editor.view, before)) {
    removeLease(editor.transaction, lease);
    const shadowed = lease.shadowed && { ...lease.shadowed, id: after.id };
    putLease(editor.transaction, { ...lease, shadowed });
  }
  editor.unlink(before, timeMs);
  editor.link(directory.id, after, timeMs);
  restoreTimes(editor, directory);
}

/** For a directory whose entry has only got another version of its file. */
export function restoreTimes(
  editor: ChangeContext["editor"],
  { id, modifiedMs, extras }: Inode,
): void {
  editor.put(withExtras({ ...editor.directory(id), modifiedMs }, { mtime: extras?.mtime }));
}

/** Lets a new version replace a file under any of its names. @returns the others, to be renewed */
export function releaseNames({ editor }: ChangeContext, name: Inode): FileInode[] {
  if (name.kind !== "file" || !isHardLinked(name)) return [];
  const others = siblingsOf(editor.view, name);
  setOtherNames(editor, primaryOf(editor.view, name), []);
  return others.map(({ id }) => editor.file(id));
}

/**
 * Gives the content of a primary to other names of the file. They get new inodes, so that a copy
 * of the old content that is under way is discarded.
 */
export function renewNames(
  context: ChangeContext,
  primaryId: InodeId,
  names: readonly FileInode[],
): void {
  if (names.length === 0) return;
  const { editor } = context;
  const primary = editor.file(primaryId);
  const ids = names.map((before) => {
    const after = { ...newName(context, primary, before), replaces: versionsInStore(before) };
    rebind(context, before, after);
    editor.removeInode(withoutLinks(before));
    return after.id;
  });
  const renewed = new Set(names.map(({ id }) => id));
  const kept = primary.extras?.otherNames?.filter((id) => !renewed.has(id)) ?? [];
  setOtherNames(editor, primary, [...kept, ...ids]);
  for (const id of ids) queueCopy(context, id);
}
