/**
 * Commands that record results of the under store: metadata, persisted files, completed intents.
 *
 * Pure. The leader asked the under store before it proposed these commands. This code checks, in
 * log order, whether the answer is still valid.
 * @module
 */

import { fileIdOf, type InodeId, ROOT_INODE_ID, ROOT_MOUNT_ID } from "../../base/common/ids.ts";
import { childOf } from "../../base/common/path.ts";
import type { CommandOf, IntentOutcome, UfsFact } from "../model/command.ts";
import { isRestoredAhead, queuedVersionOf, storedRevisionOf } from "../model/edits/revisions.ts";
import {
  type DirectoryInode,
  type FileInode,
  type Inode,
  isSetAside,
  type NewInode,
  NO_PARENT,
} from "../model/inode.ts";
import { type NamespaceView, targetOf } from "../model/inode_tree.ts";
import type { IntentAction } from "../model/intent.ts";
import { wasListedBefore } from "../model/listed_before.ts";
import { isTemporary } from "../model/mount_table.ts";
import { succeeding } from "../model/node_index.ts";
import { asLink, withExtras } from "../model/posix/attributes.ts";
import { asksForCopies } from "../model/replication_index.ts";
import { reserves, SINCE } from "../model/rules.ts";
import { noteCtime } from "../model/store_ctimes.ts";
import { pathOfUfs } from "../model/store_paths.ts";
import { NO_VERSIONS, type StoreVersion } from "../model/store_version.ts";
import { keepsStoredTimes, noteStored } from "../model/stored_times.ts";
import {
  type ChangeContext,
  type CheckContext,
  ensureInUfs,
  invalid,
  NOTHING,
  type Outcome,
  ufsPathOf,
  withTimes,
} from "./context.ts";
import { bringToUfs, newTemporary, putInUfs } from "./create.ts";
import { restartOvertakenCopies } from "./posix/name_copies.ts";
import { renew } from "./renewals.ts";
import { withStickyOfStore } from "./store_modes.ts";
import { keepIfInUse } from "./store_ops/emptied_directories.ts";
import { blockerOf, isReserved } from "./store_ops/footprint.ts";

/** Refused attempts add no more versions to a file than this: they may go on for ever. */
const COPIES_MAX = 16;

export function initializeNamespace(
  { editor, timeMs }: ChangeContext,
  command: CommandOf<"initializeNamespace">,
): Outcome {
  // Two leaders may each propose this in a new cluster; the first entry counts.
  if (editor.view.inode(ROOT_INODE_ID) !== null) return NOTHING;
  const { rootOwner: owner, rootGroup: group, rootMode: mode } = command;
  const blank = { name: "", isDirectory: true, lengthBytes: 0, fingerprint: "" };
  const fact = { ...blank, lastModifiedMs: timeMs, owner, group, mode };
  editor.put({ ...inodeOf(ROOT_INODE_ID, { id: NO_PARENT, defaultAcl: null }, fact, 0), mode });
  editor.putMount({
    mountId: Number(ROOT_MOUNT_ID),
    path: "/",
    ufsUri: command.rootUfsUri,
    isReadOnly: command.isRootReadOnly,
    isShared: command.isRootShared,
    properties: [],
  });
  editor.setState({ clusterId: command.clusterId });
  return NOTHING;
}

function touchesReserved(view: NamespaceView, { directoryId, facts }: Observation): boolean {
  const path = reserves(view) && !view.reservations().isEmpty ? view.pathOf(directoryId) : null;
  if (path === null) return false;
  const paths = [path, ...facts.map(({ name }) => childOf(path, name))];
  return blockerOf(view, { paths, hasTrees: false }) !== null;
}

type Observation = CommandOf<"loadedFromUfs" | "syncedWithUfs">;

/** Removes the outdated children of a directory, and loads the new ones. */
export function applyObservation(context: ChangeContext, command: Observation): Outcome {
  const { editor } = context;
  const directory = editor.view.inode(command.directoryId);
  const chain = editor.view.chainOf(command.directoryId);
  const isByName = reserves(editor.view) && !command.isListed;
  const holds =
    chain !== null &&
    directory?.kind === "directory" &&
    (directory.childVersion === command.childVersion || isByName) &&
    !touchesReserved(editor.view, command);
  if (!holds) return { value: { kind: "loaded", isApplied: false }, intentIds: [] };
  const found = new Set(command.facts.map(({ name }) => name));
  const renewals = new Map(command.facts.filter((one) => one.isRenewal).map((f) => [f.name, f]));
  const former = new Map<string, Inode>();
  for (const known of command.kind === "syncedWithUfs" ? command.gone : []) {
    const inode = outdatedChild(editor.view, directory.id, known);
    if (inode === null) continue;
    const renewal = renewals.get(inode.name);
    if (renewal !== undefined && inode.kind === "file") renew(context, inode, renewal);
    else if (takeOut(context, inode, found)) former.set(inode.name, inode);
  }
  if (command.facts.length > 0) ensureInUfs(context, chain, false);
  const keepsTime = keepsStoredTimes(editor.view, ufsPathOf(editor, directory.id));
  const movesTimes = editor.view.rules() >= SINCE.posixTimes;
  // Where not all children were known, an added one may have been there all the time.
  const isNews = ({ name }: UfsFact) => movesTimes && (knewAll(directory) || former.has(name));
  const hasOtherEntries = changesEntries(editor.view, directory, command, former);
  for (const fact of command.facts) {
    const how = { blockSizeBytes: command.blockSizeBytes, keepsTime, isNews: isNews(fact) };
    loadChild(context, directory.id, fact, how, former.get(fact.name));
  }
  if (hasOtherEntries) entriesChanged(context, directory.id);
  if (command.isListed) editor.put({ ...editor.directory(directory.id), isListed: true });
  return { value: { kind: "loaded", isApplied: true }, intentIds: [] };
}

const knewAll = (directory: DirectoryInode) => directory.isListed || wasListedBefore(directory);

function entriesChanged({ editor, timeMs }: ChangeContext, directoryId: InodeId): void {
  if (editor.view.rules() < SINCE.posixTimes) return;
  const directory = editor.directory(directoryId);
  editor.put(withExtras({ ...directory, modifiedMs: timeMs }, { mtime: undefined }));
}

/** Whether names have come or gone. @param former the children that were just taken out */
function changesEntries(
  view: NamespaceView,
  directory: DirectoryInode,
  { facts }: Observation,
  former: ReadonlyMap<string, Inode>,
): boolean {
  const isVersion = ({ name, isDirectory }: UfsFact) =>
    !isDirectory && former.get(name)?.kind === "file";
  if (facts.filter(isVersion).length < former.size) return true;
  const isAdded = (fact: UfsFact) =>
    !isVersion(fact) && view.childId(directory.id, fact.name) === null;
  return knewAll(directory) && facts.some(isAdded);
}

/** Null when the child changed meanwhile or has children; it then stays. */
function outdatedChild(
  view: NamespaceView,
  directoryId: InodeId,
  { id, fingerprint }: CommandOf<"syncedWithUfs">["gone"][number],
): Inode | null {
  const inode = view.inode(id);
  const isAsKnown =
    inode?.parentId === directoryId &&
    (inode.persistence === "PERSISTED" || isRestoredAhead(view, inode)) &&
    inode.ufsFingerprint === fingerprint;
  if (!isAsKnown || (inode.kind === "directory" && inode.childCount > 0)) return null;
  const path = reserves(view) ? view.pathOf(id) : null;
  return path !== null && isReserved(view, path) ? null : inode;
}

/** Removes a child that the under store no longer has, and its blocks, unless it is in use. */
function takeOut({ editor }: ChangeContext, inode: Inode, found: ReadonlySet<string>): boolean {
  if (!found.has(inode.name) && keepIfInUse(editor, inode)) return false;
  editor.unlink(inode, null);
  editor.removeInode(inode);
  return true;
}

/** `isNews`: the cluster has shown the name with another version, or as missing. */
type Loading = {
  readonly blockSizeBytes: number;
  readonly keepsTime: boolean;
  readonly isNews: boolean;
};

function loadChild(
  context: ChangeContext,
  parentId: InodeId,
  fact: UfsFact,
  { blockSizeBytes, keepsTime, isNews }: Loading,
  former: Inode | undefined,
): void {
  const { editor, timeMs } = context;
  const known = editor.view.child(parentId, fact.name);
  const { ctimeUs } = fact;
  if (known !== null) {
    const isFirstCtime = ctimeUs !== undefined && known.extras?.ctimeUs === undefined;
    if (isFirstCtime) noteCtime(editor, known, ctimeUs);
    if (!fact.isDirectory || known.kind !== "directory") return;
    // Users created the directory here, and others created it in the store: its children there are
    // not loaded yet.
    if (!known.isInUfs) {
      editor.put({ ...known, isInUfs: true, persistence: "PERSISTED", isListed: false });
      entriesChanged(context, known.id);
    } else if (known.createdMs === 0 && editor.view.rules() >= SINCE.knownCreationTimes)
      editor.put(withTimes(known, fact.lastModifiedMs));
    return;
  }
  if (fact.isRenewal === true) return; // its file has left meanwhile
  const parent = editor.directory(parentId);
  const plain = inodeOf(editor.takeContainerId(), parent, fact, blockSizeBytes);
  const found = fact.linkTarget
    ? asLink(plain, fact.linkTarget)
    : withStickyOfStore(editor.view, plain, fact.mode);
  const isPinned = parent.isPinned || former?.isPinned === true;
  const media = parent.isPinned ? parent.media : (former?.media ?? []);
  // Numbers of copies belong to the name, so a new version of the file keeps them.
  const { replicationMin, replicationMax } = former ?? found;
  // Under stores have no ACLs, so a new version of the file keeps its ACL if the owner is the same.
  const isListKept = former?.kind === "file" && former.acl !== null && former.owner === found.owner;
  const { mode, acl } = isListKept ? former : found;
  const inherited = { isPinned, media, replicationMin, replicationMax, mode, acl };
  const child: NewInode = Object.assign(found, inherited);
  const isVersion =
    former?.kind === "file" && child.kind === "file" && editor.view.rules() >= SINCE.posix;
  if (isVersion) child.extras = { ...succeeding(former, child).extras, externalId: child.id };
  if (keepsTime && !fact.isDirectory)
    child.extras = Object.assign({}, child.extras, { storedMs: fact.lastModifiedMs });
  if (ctimeUs !== undefined) child.extras = Object.assign({}, child.extras, { ctimeUs });
  if (isNews) child.extras = Object.assign({}, child.extras, { changedMs: timeMs });
  editor.link(parentId, child, null);
  if (child.isPinned) editor.notePin(child);
  if (asksForCopies(child)) editor.noteCopies(child);
}

/**
 * Creates each kind by one object literal: V8 makes an object with so many fields 30 times as
 * slowly by a spread.
 */
function inodeOf(
  containerId: bigint,
  { id: parentId, defaultAcl }: Pick<DirectoryInode, "id" | "defaultAcl">,
  fact: UfsFact,
  blockSizeBytes: number,
): Inode {
  const acl = defaultAcl?.extended ?? null;
  // As in Alluxio, a file gets the default ACL of its directory, whatever its mode in the store; a
  // directory keeps its mode.
  if (fact.isDirectory)
    return {
      kind: "directory",
      id: containerId as InodeId,
      parentId,
      name: fact.name,
      createdMs: fact.lastModifiedMs,
      modifiedMs: fact.lastModifiedMs,
      accessedMs: fact.lastModifiedMs,
      owner: fact.owner,
      group: fact.group,
      mode: fact.mode & 0o777,
      acl,
      isPinned: false,
      media: [],
      ttlMs: -1,
      ttlAction: "FREE",
      persistence: "PERSISTED",
      isInUfs: true,
      ufsFingerprint: fact.fingerprint,
      replicationMin: 0,
      replicationMax: -1,
      xattr: {},
      defaultAcl,
      childCount: 0,
      isListed: false,
      childVersion: 0,
    };
  return {
    kind: "file",
    id: fileIdOf(containerId),
    parentId,
    name: fact.name,
    createdMs: fact.lastModifiedMs,
    modifiedMs: fact.lastModifiedMs,
    accessedMs: fact.lastModifiedMs,
    owner: fact.owner,
    group: fact.group,
    mode: defaultAcl?.mode ?? fact.mode & 0o777,
    acl,
    isPinned: false,
    media: [],
    ttlMs: -1,
    ttlAction: "FREE",
    persistence: "PERSISTED",
    isInUfs: true,
    ufsFingerprint: fact.fingerprint,
    replicationMin: 0,
    replicationMax: -1,
    xattr: {},
    isCompleted: true,
    lengthBytes: fact.lengthBytes,
    blockSizeBytes,
    blockCount: Math.ceil(fact.lengthBytes / blockSizeBytes),
    lostSequences: [],
    formerId: null,
    replaces: NO_VERSIONS,
  };
}

/**
 * @returns the file that waits for this data; null when it was removed or is already persisted, so
 * that the data is garbage
 */
export function checkFilePersisted(
  { view }: Pick<CheckContext, "view">,
  { fileId, lengthBytes, tempUfsPath, ufsFingerprint }: CommandOf<"filePersisted">,
): FileInode | null {
  const file = view.inode(fileId);
  const isGone = file?.kind !== "file" || view.chainOf(fileId) === null;
  // The writer of a replaced file has put it into the store under its name. Without its version, a
  // file of others could be taken for it.
  const isKnown = isGone && view.rules() >= SINCE.storeVersions && ufsFingerprint !== "";
  if (!isTemporary(tempUfsPath) && !isKnown)
    throw invalid(`${tempUfsPath} is not a temporary file`, "Report the path that was given out");
  if (isGone) return null;
  if (view.persistRow(fileId)?.state !== "waiting") return null;
  if (queuedVersionOf(file).lengthBytes !== lengthBytes)
    throw invalid(
      `File ${fileId} has ${file.lengthBytes} bytes, but ${lengthBytes} were persisted`,
      "Persist it again",
    );
  return file;
}

/**
 * Lets a file that is not in the under store take the place of what the writer before it has put
 * there. Once only: the same bytes of the new file may have the same version.
 */
function takePlaceOf({ editor, timeMs }: ChangeContext, ufsPath: string, late: StoreVersion): void {
  const path = pathOfUfs(editor.mounts(), ufsPath);
  const file = path === null ? null : targetOf(editor.view.walk(path));
  if (file?.kind !== "file" || storedRevisionOf(file) !== null) return;
  const { replaces } = file;
  if (replaces.some(({ ufsFingerprint }) => ufsFingerprint === late.ufsFingerprint)) return;
  editor.put({ ...file, replaces: [...replaces, late] });
  // Its own writer may be about to put it there, under a name that must be free.
  if (file.persistence === "NOT_PERSISTED" && replaces.length === 0)
    editor.addIntent({ kind: "removeVersions", ufsPath, versions: [late] }, timeMs);
}

export function filePersisted(
  context: ChangeContext,
  file: FileInode | null,
  { tempUfsPath, fileId, lengthBytes, ufsFingerprint }: CommandOf<"filePersisted">,
): Outcome {
  const { editor, timeMs } = context;
  if (file === null) {
    const task = editor.view.persistRow(fileId);
    // The file is in a removed directory whose inodes are yet to be deleted.
    const isGarbage = task?.state === "waiting" && editor.view.rules() >= SINCE.temporaryCleanup;
    // A repeated report: the rename of the first one is still pending and needs the temporary file.
    if (task?.tempUfsPath === tempUfsPath && !isGarbage)
      return { value: { kind: "inode", id: fileId }, intentIds: [] };
    // Without a mount for the store, the file cannot be removed.
    if (editor.mounts().holding(tempUfsPath) === null) return NOTHING;
    if (isTemporary(tempUfsPath))
      editor.addIntent({ kind: "remove", ufsPath: tempUfsPath, isRecursive: false }, timeMs);
    else takePlaceOf(context, tempUfsPath, { ufsFingerprint, lengthBytes });
    return NOTHING;
  }
  editor.putPersist(fileId, { tempUfsPath, state: "committing" });
  const intentIds = bringToUfs(context, queuedVersionOf(file), tempUfsPath);
  // By its version the leader recognizes the file if it has to repeat the rename.
  const version = editor.view.rules() >= SINCE.storeVersions ? { ufsFingerprint } : {};
  editor.put({ ...file, ...version, isInUfs: true });
  restartOvertakenCopies(context, editor.file(fileId));
  return { value: { kind: "inode", id: fileId }, intentIds };
}

/** Notes a new fingerprint, since the file would count as changed by others otherwise. */
export function fileMoved(
  editor: ChangeContext["editor"],
  inodeId: InodeId,
  { ufsFingerprint }: IntentOutcome,
): void {
  const file = editor.view.inode(inodeId);
  if (file?.kind !== "file" || ufsFingerprint === "" || editor.view.rules() < SINCE.storeVersions)
    return;
  if (file.persistence === "PERSISTED") editor.put({ ...file, ufsFingerprint });
  else if (reserves(editor.view))
    editor.put({ ...file, replaces: file.replaces.map((one) => ({ ...one, ufsFingerprint })) });
}

export function fileSettled(
  context: ChangeContext,
  { fileId, tempUfsPath, ufsPath }: Extract<IntentAction, { kind: "commitFile" }>,
  { refusal, ufsFingerprint }: IntentOutcome,
): void {
  const { editor, timeMs } = context;
  const isCleared =
    refusal !== null && tempUfsPath !== null && editor.view.rules() >= SINCE.temporaryCleanup;
  if (isCleared && editor.mounts().holding(tempUfsPath) !== null)
    editor.addIntent({ kind: "remove", ufsPath: tempUfsPath, isRecursive: false }, timeMs);
  const file = editor.view.inode(fileId);
  if (file?.kind !== "file" || file.persistence !== "TO_BE_PERSISTED") return;
  if (refusal === null && isSetAside(file)) {
    // A rename has set it aside, and replaces this version. If that is refused, the file does.
    const replaces = [{ ufsFingerprint, lengthBytes: file.lengthBytes }];
    editor.put({ ...file, isInUfs: false, ufsFingerprint: "", replaces });
    return;
  }
  if (refusal === null) {
    editor.removePersist(fileId);
    putInUfs(context, { ...file, persistence: "PERSISTED", ufsFingerprint, replaces: NO_VERSIONS });
    noteStored(editor, ufsPath, timeMs);
    return;
  }
  // Only workers have the data, and may drop it once the file no longer waits. So it waits, and is
  // retried.
  const task = editor.view.persistRow(fileId);
  // The next attempt gets a path of its own, since this one is being removed.
  const next = isCleared ? newTemporary(context, fileId) : null;
  if (task !== null)
    editor.putPersist(fileId, { tempUfsPath: next ?? task.tempUfsPath, state: "waiting" });
  const replaces =
    editor.view.rules() >= SINCE.storeVersions
      ? withCopy(queuedVersionOf(file), ufsFingerprint)
      : file.replaces;
  editor.put({ ...file, isInUfs: false, ufsFingerprint: "", replaces });
}

/** The versions that a file replaces, with the copy that a refused attempt may have left. */
function withCopy({ replaces, lengthBytes }: FileInode, ufsFingerprint: string) {
  const isKnown = replaces.some((version) => version.ufsFingerprint === ufsFingerprint);
  if (ufsFingerprint === "" || isKnown || replaces.length >= COPIES_MAX) return replaces;
  return [...replaces, { ufsFingerprint, lengthBytes }];
}
