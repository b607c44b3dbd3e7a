/**
 * Commands that remove paths, and delete the inodes of removed trees.
 *
 * Pure. One journal entry removes a directory, however large it is: it deletes the directory entry
 * and puts the inode into the reclaim table. Later `reclaim` entries each delete a limited number
 * of inodes below it.
 * @module
 */
import { RockpoolError } from "../../common/errors.ts";
import type { InodeId } from "../../common/ids.ts";
import { invariant } from "../../common/invariant.ts";
import type { CommandOf } from "../model/command.ts";
import {
  type Inode,
  type IntentAction,
  isStored,
  NO_PARENT,
  versionsInStore,
} from "../model/inode.ts";
import type { NamespaceEditor } from "../model/inode_editor.ts";
import { lastOf } from "../model/inode_tree.ts";
import { listedBefore, wasListedBefore } from "../model/listed_before.ts";
import {
  type ChangeContext,
  type CheckContext,
  checkMayChangeEntries,
  invalid,
  type Outcome,
  ufsPathOf,
  walkToExisting,
} from "./context.ts";

export function checkRemove(context: CheckContext, command: CommandOf<"remove">): Inode {
  const { path, isRecursive, isAlluxioOnly } = command;
  const walk = walkToExisting(context, path);
  if (path === "/") throw invalid("Cannot delete the root directory", "Remove what is in it");
  context.mounts.checkNoneWithin(path, "delete");
  if (!isAlluxioOnly) context.mounts.checkWritable(path);
  checkMayChangeEntries(context, walk);
  const target = lastOf(walk);
  if (target.kind === "directory" && target.childCount > 0 && !isRecursive)
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `Cannot delete non-empty directory "${path}" because recursive is set to false`,
      "Ask for a recursive delete",
    );
  return target;
}

export function checkRemoveUnchecked(
  context: CheckContext,
  { path }: CommandOf<"removeUnchecked">,
): Inode {
  return checkRemove(context, { kind: "remove", path, isRecursive: true, isAlluxioOnly: false });
}

export function removeUnchecked(context: ChangeContext, target: Inode): Outcome {
  return { value: { kind: "none" }, intentIds: detach(context, target, "removeAll") };
}

export function remove(
  context: ChangeContext,
  target: Inode,
  { isAlluxioOnly, isRecursive }: CommandOf<"remove">,
): Outcome {
  const inUfs = isAlluxioOnly ? "keep" : isRecursive ? "removeTree" : "removeEmpty";
  const intentIds = detach(context, target, inUfs);
  const { editor } = context;
  // The store still has it, so the next listing shows it.
  if (isAlluxioOnly && isStored(target) && editor.view.rules() >= 3) noteLeft(editor, target);
  return { value: { kind: "none" }, intentIds };
}

export function removeAbandoned(
  context: ChangeContext,
  { ended }: CommandOf<"removeAbandoned">,
): Outcome {
  const { view } = context.editor;
  const intentIds = ended.flatMap(({ id, path }) => {
    const file = view.pathOf(id) === path ? view.existing(id) : null;
    if (file?.kind !== "file" || file.isCompleted) return [];
    return detach(context, file, "keep");
  });
  return { value: { kind: "none" }, intentIds };
}

/**
 * Treatment of a removed path in the under store. "removeTree" removes everything that the
 * namespace knows, and keeps what others put there; under the rules of the first release it removes
 * everything, as "removeAll" does. "removeExpired" also keeps files that others have written since
 * the namespace saw them: these have no time to live.
 */
type InUfs = "keep" | "removeEmpty" | "removeTree" | "removeAll" | "removeExpired";

/**
 * Removes an inode and everything below it from the tree.
 * @returns the intents that a client must wait for
 */
export function detach({ editor, timeMs }: ChangeContext, target: Inode, inUfs: InUfs): number[] {
  const takesTree = inUfs === "removeTree" || inUfs === "removeExpired";
  const intentIds: number[] = [];
  const isNew = editor.view.rules() >= 1;
  const hasTree = target.kind === "directory" && target.childCount > 0;
  const isKnownOnly = isNew && takesTree && target.isInUfs && hasTree;
  if (target.kind === "file" && target.replaces.length > 0) {
    const versions = versionsInStore(target);
    const ufsPath = ufsPathOf(editor, target.id);
    if (inUfs !== "keep")
      intentIds.push(editor.addIntent({ kind: "removeVersions", ufsPath, versions }, timeMs));
  } else if (target.isInUfs && inUfs !== "keep") {
    const ufsPath = ufsPathOf(editor, target.id);
    const takesAll = inUfs === "removeAll" || (takesTree && !isNew);
    const isRecursive = target.kind === "directory" && takesAll;
    const { ufsFingerprint, persistence } = target;
    // A file that is on its way may be refused, because others have taken its name there.
    const isExact = inUfs === "removeExpired" || persistence === "TO_BE_PERSISTED";
    const action: IntentAction = isKnownOnly
      ? { kind: "removeKnown", directoryId: target.id, ufsPath }
      : isNew && target.kind === "file"
        ? { kind: "removeFile", ufsPath, ufsFingerprint, lengthBytes: target.lengthBytes, isExact }
        : { kind: "remove", ufsPath, isRecursive };
    intentIds.push(editor.addIntent(action, timeMs));
  }
  removeTemporary(editor, target, timeMs);
  editor.unlink(target, timeMs);
  // The removal in the under store needs these inodes, so they are deleted when it ends
  // (commands/under_store_facts.ts).
  if (isKnownOnly) editor.put({ ...target, parentId: NO_PARENT });
  else free(editor, target);
  if (isNew && target.kind === "file" && !target.isCompleted) distrust(editor, target.parentId);
  return intentIds;
}

/**
 * Removes the temporary file of an unfinished persist task; no client waits for this. Since rules 4
 * such a file is removed when its worker reports it, or the store refuses it.
 */
function removeTemporary(editor: NamespaceEditor, { id }: Inode, timeMs: number): void {
  if (editor.view.rules() >= 4) return;
  const task = editor.view.persistRow(id);
  if (task?.state === "waiting")
    editor.addIntent({ kind: "remove", ufsPath: task.tempUfsPath, isRecursive: false }, timeMs);
}

/** Takes a file's name, but keeps its inode, until take_back.ts settles it. */
export function setAside({ editor, timeMs }: ChangeContext, file: Inode): void {
  removeTemporary(editor, file, timeMs);
  editor.removePersist(file.id);
  editor.unlink(file, timeMs);
  editor.put({ ...file, parentId: NO_PARENT });
}

/**
 * Marks a directory as not listed, since its under store may have a file that is not shown, as that
 * of an interrupted client.
 */
export function distrust(editor: NamespaceEditor, directoryId: InodeId): void {
  editor.noteDistrusted(directoryId);
  const directory = editor.directory(directoryId);
  if (!directory.isInUfs || !directory.isListed) return;
  editor.put(
    editor.view.rules() >= 4 ? listedBefore(directory) : { ...directory, isListed: false },
  );
}

/**
 * Marks the directory of an inode that has left the cluster alone as not listed. If the under store
 * keeps that child, listings need the store.
 */
export function noteLeft(editor: NamespaceEditor, child: Inode): void {
  distrust(editor, child.parentId);
  const directory = editor.directory(child.parentId);
  if (editor.view.rules() >= 7 && isStored(child) && wasListedBefore(directory))
    editor.put({ ...directory, ufsFingerprint: "" });
}

/**
 * Deletes an inode without a directory entry; a directory with children is queued for `reclaim`.
 */
function free(editor: NamespaceEditor, inode: Inode): void {
  if (inode.kind === "directory" && inode.childCount > 0) {
    editor.put({ ...inode, parentId: NO_PARENT });
    editor.addReclaimable(inode.id);
  } else {
    editor.removeInode(inode);
  }
}

/** Deletes up to `inodesMax` inodes of removed trees. */
export function reclaim(
  { editor, timeMs }: ChangeContext,
  { inodesMax }: CommandOf<"reclaim">,
): Outcome {
  let left = inodesMax;
  while (left > 0) {
    const [id] = editor.view.reclaimable(1);
    if (id === undefined) break;
    left -= reclaimFrom(editor, id, left, timeMs);
  }
  const hasMore = editor.view.reclaimable(1).length > 0;
  return { value: { kind: "reclaimed", hasMore }, intentIds: [] };
}

/** @returns how many inodes were deleted or queued; at least 1 */
function reclaimFrom(
  editor: NamespaceEditor,
  directoryId: InodeId,
  limit: number,
  timeMs: number,
): number {
  const children = editor.view.children(directoryId, null, limit);
  invariant(children.length > 0, "a directory that waits to be freed has children");
  for (const { id } of children) {
    const child = editor.view.existing(id);
    editor.unlink(child, timeMs);
    free(editor, child);
  }
  const directory = editor.directory(directoryId);
  if (directory.childCount > 0) return children.length;
  editor.removeReclaimable(directoryId);
  editor.removeInode(directory);
  return children.length + 1;
}
