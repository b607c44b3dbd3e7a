/**
 * Commands that apply TTL actions, and free copies on workers.
 *
 * Pure. The leader lists TTLs that ended by its clock. This code checks them again in log order,
 * since meanwhile a file may have got another TTL, or been replaced by another inode.
 * @module
 */

import { isRockpoolError } from "../../base/common/errors.ts";
import type { TtlAction } from "../../base/common/file_facts.ts";
import type { Path } from "../../base/common/path.ts";
import type { CommandOf } from "../model/command.ts";
import { blockIdsOf } from "../model/file_blocks.ts";
import type { Inode } from "../model/inode.ts";
import type { NamespaceEditor } from "../model/inode_editor.ts";
import { reserves, SINCE } from "../model/rules.ts";
import { ttlEndOf } from "../model/ttl_index.ts";
import { type ChangeContext, type CheckContext, NOTHING, type Outcome } from "./context.ts";
import { handoversBefore } from "./posix/handover.ts";
import { checkRemove, detach } from "./remove.ts";
import { isReserved } from "./store_ops/footprint.ts";
import { reserve } from "./store_ops/reserve.ts";
import { noteLeft } from "./unlink.ts";

/** Why a path, with everything below it, cannot be removed; null when it can. */
export function removalProblem(
  context: CheckContext,
  path: Path,
  action: TtlAction,
): string | null {
  const isAlluxioOnly = action === "DELETE_ALLUXIO";
  try {
    checkRemove(context, { path, isRecursive: true, isAlluxioOnly });
    return null;
  } catch (error) {
    if (isRockpoolError(error)) return error.message;
    throw error;
  }
}

export function expire(
  context: ChangeContext,
  { ended, action, throughMs }: CommandOf<"expire">,
): Outcome {
  const { editor, principal } = context;
  const intentIds: number[] = [];
  for (const { id, path } of ended) {
    // Checked one by one, since an earlier removal may have included this inode.
    if (editor.view.pathOf(id) !== path) continue;
    const inode = editor.view.existing(id);
    const endMs = ttlEndOf(inode);
    if (inode.ttlAction !== action || endMs === null || endMs > throughMs) continue;
    const checked = { view: editor.view, mounts: editor.mounts(), principal };
    if (action === "FREE") {
      // With Alluxio's DELETE, the next time to live that names no action would remove the file.
      const ttlAction = editor.view.rules() >= SINCE.freeAsTtlAction ? "FREE" : "DELETE";
      editor.put({ ...freed(editor, inode), ttlMs: -1, ttlAction });
    } else if (removalProblem(checked, path, action) === null) {
      intentIds.push(...removeExpired(context, { inode, path }, action === "DELETE_ALLUXIO"));
    } else {
      // Otherwise the TTL would stay expired and be retried for ever.
      editor.put({ ...inode, ttlMs: -1 });
    }
  }
  return { value: { kind: "none" }, intentIds };
}

function removeExpired(
  context: ChangeContext,
  { inode, path }: { readonly inode: Inode; readonly path: Path },
  isAlluxioOnly: boolean,
): readonly number[] {
  const { editor, principal, timeMs } = context;
  if (reserves(editor.view) && isReserved(editor.view, path)) return [];
  const command = { kind: "remove", path, isRecursive: true, isAlluxioOnly } as const;
  if (handoversBefore(editor.view, command).length > 0) return [];
  const held = reserve(context, { timeMs, operationId: null, principal, command }, true);
  if (held !== null) return held.intentIds;
  const intentIds = detach(context, inode, isAlluxioOnly ? "keep" : "removeExpired");
  // The next listing loads the entry from the under store again.
  if (isAlluxioOnly && editor.view.rules() >= SINCE.relisting) noteLeft(editor, inode);
  else if (isAlluxioOnly) editor.put({ ...editor.directory(inode.parentId), isListed: false });
  return intentIds;
}

export function free({ editor }: ChangeContext, { ids }: CommandOf<"free">): Outcome {
  for (const id of ids) {
    const inode = editor.view.inode(id);
    if (inode === null) continue;
    const after = freed(editor, inode);
    if (after !== inode) editor.put(after);
  }
  return NOTHING;
}

/**
 * Drops the copies of a persisted file. Its pin and minimum of copies are removed too, since
 * otherwise new copies would be made.
 */
function freed(editor: NamespaceEditor, inode: Inode): Inode {
  if (inode.kind === "file") {
    if (inode.persistence !== "PERSISTED") return inode;
    editor.freeBlocks(blockIdsOf(inode));
  }
  if (!inode.isPinned && inode.replicationMin <= 0) return inode;
  const after = { ...inode, isPinned: false, media: [], replicationMin: 0 };
  editor.notePin(after);
  if (inode.replicationMin > 0) editor.noteCopies(after);
  return after;
}
