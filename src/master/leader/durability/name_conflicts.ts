/**
 * Moves a queued file aside when an external writer has taken its name
 * (commands/store_ops/conflicts.ts).
 * @module
 */

import { conflictPathOf } from "../../../base/common/conflict_path.ts";
import { RockpoolError } from "../../../base/common/errors.ts";
import type { InodeId } from "../../../base/common/ids.ts";
import { mark } from "../../../base/common/marks.ts";
import { pathWithinStore } from "../../../ufs/ufs_uri.ts";
import { permits } from "../../../ufs/version.ts";
import type { Conflict } from "../../commands/store_ops/conflicts.ts";
import { dependsOnStore, queuedVersionOf } from "../../model/edits/revisions.ts";
import { blockIdsOf } from "../../model/file_blocks.ts";
import type { LeaderParts } from "../leader_parts.ts";
import { SYSTEM } from "../proposer.ts";

/** @returns whether the file has got a conflict name */
export async function resolveConflict(parts: LeaderParts, fileId: InodeId): Promise<boolean> {
  const { state, blocks, ufs, proposer, onEvent } = parts;
  const { view } = state;
  const [file, path] = [view.inode(fileId), view.pathOf(fileId)];
  if (file?.kind !== "file" || path === null) return false;
  // The uncached blocks of an edited file were lost with its stored version.
  const blockIds = dependsOnStore(file) ? [file, queuedVersionOf(file)].flatMap(blockIdsOf) : [];
  if (blockIds.some((id) => blocks.locationsOf(id).length === 0)) return false;
  const { ufsPath } = view.mounts().resolve(path);
  // Another name does not help against a file in the place of a parent.
  const there = await ufs(ufsPath).status(pathWithinStore(ufsPath));
  // The file may have been renamed since the refusal, onto a version that it may replace.
  if (there === null || permits(file.replaces, there)) return false;
  const dstPath = conflictPathOf(path, fileId);
  const change = { kind: "rename", path, dstPath, isOverwrite: false } as const;
  await proposer.propose(SYSTEM, { kind: "yieldName", fileId, change });
  mark("persist.conflictRenamed");
  onEvent({ kind: "persistConflict", path, conflictPath: dstPath });
  return true;
}

export function conflictError(what: string, { message }: Conflict): RockpoolError {
  const remedy = "Rename or remove that file";
  return new RockpoolError("FAILED_PRECONDITION", `${what}: ${message}. ${remedy}`, remedy);
}
