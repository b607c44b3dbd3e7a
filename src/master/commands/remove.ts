/**
 * Commands that remove paths, and delete the inodes of removed trees.
 *
 * Pure. One journal entry removes a directory, however large it is: it deletes the directory entry
 * and puts the inode into the reclaim table. Later `reclaim` entries each delete a limited number
 * of inodes below it.
 * @module
 */

import { RockpoolError } from "../../base/common/errors.ts";
import type { InodeId } from "../../base/common/ids.ts";
import { invariant } from "../../base/common/invariant.ts";
import type { CommandOf } from "../model/command.ts";
import { type Inode, isStored } from "../model/inode.ts";
import type { NamespaceEditor } from "../model/inode_editor.ts";
import { lastOf } from "../model/inode_tree.ts";
import { reserves, SINCE } from "../model/rules.ts";
import {
  type ChangeContext,
  type CheckContext,
  checkMayChangeEntries,
  type InUfs,
  invalid,
  type Outcome,
  walkToExisting,
} from "./context.ts";
import { statusChanged } from "./posix/attributes.ts";
import { free, noteAbandoned, noteLeft } from "./unlink.ts";

export function checkRemove(
  context: CheckContext,
  command: Omit<CommandOf<"remove">, "kind">,
): Inode {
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
      { reason: "NOT_EMPTY" },
    );
  return target;
}

export function checkRemoveUnchecked(
  context: CheckContext,
  { path }: CommandOf<"removeUnchecked">,
): Inode {
  return checkRemove(context, { path, isRecursive: true, isAlluxioOnly: false });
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
  if (isAlluxioOnly && isStored(target) && editor.view.rules() >= SINCE.relisting)
    noteLeft(editor, target);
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
 * Removes an inode and everything below it from the tree.
 * @param inUfs only for rules before 12, whose intents are returned
 */
export function detach(context: ChangeContext, target: Inode, inUfs: InUfs = "keep"): number[] {
  const { editor, timeMs } = context;
  if (!reserves(editor.view)) return context.replay.detach(context, target, inUfs);
  if (target.extras?.linkOf !== undefined) statusChanged(context, target);
  editor.unlink(target, timeMs);
  free(editor, target);
  if (target.kind === "file" && !target.isCompleted) noteAbandoned(editor, target);
  return [];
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
