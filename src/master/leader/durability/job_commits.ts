/**
 * Waits for the output of a job: before its success marker, and after a rename has taken it out of
 * a staging directory. Neither wait has replicated state, so a retry after a failover waits again.
 * @module
 */

import { backoffMs } from "../../../base/common/backoff.ts";
import { hasReason, messageOf, RockpoolError } from "../../../base/common/errors.ts";
import type { InodeId } from "../../../base/common/ids.ts";
import { mark } from "../../../base/common/marks.ts";
import { childOf, isWithin, type Path, parentOf } from "../../../base/common/path.ts";
import { sleep } from "../../../base/world/waiting.ts";
import { openConflicts } from "../../commands/store_ops/conflicts.ts";
import type { Call } from "../../model/api.ts";
import { targetOf } from "../../model/inode_tree.ts";
import type { LeaderParts } from "../leader_parts.ts";
import { asStoreWait } from "../store_wait.ts";
import { conflictError } from "./name_conflicts.ts";
import { errorOf, type PersistBarrier } from "./persist_barrier.ts";
import type { FailedAttempt } from "./persist_scheduler.ts";
import { mayBeAway } from "./persist_task.ts";
import type { StagingDirectories } from "./staging_directories.ts";
import { candidates } from "./successors.ts";

/**
 * How long a worker or store may be unavailable. The leader retries by itself, since the clients'
 * time for retries counts from the start of their call, and a large job's upload uses it up.
 */
export const OUTAGE_MAX_MS = 55_000;
const RETRY = { minMs: 20, maxMs: 1000 };

type Parts = LeaderParts & {
  readonly barrier: PersistBarrier;
  readonly staging: StagingDirectories;
};

export class JobCommits {
  readonly #parts: Parts;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /**
   * Waits for the queued files that a rename has moved to a path.
   * @throws RockpoolError as `errorOf`; FAILED_PRECONDITION when others have taken one's name
   */
  async afterRename(call: Call, top: Path): Promise<void> {
    const { state, staging } = this.#parts;
    const isOutput = (path: Path) => isWithin(top, path) && !staging.matches(path);
    const moved = targetOf(state.view.walk(top));
    const fileIds = moved?.kind === "file" ? [moved.id] : await this.pendingBelow(top, isOutput);
    const queued = fileIds.filter((id) => state.view.persistRow(id) !== null);
    const what = `${top} has its new name, but the rename cannot succeed`;
    const failed = queued.length === 0 ? null : await this.persist(call, top, queued);
    if (queued.length > 0) mark("jobCommit.renameWaited");
    if (failed !== null) throw this.errorOf(what, failed);
    // The record of an earlier conflict says nothing against a file that has been stored now.
    if (moved?.kind === "file" && state.view.pathOf(moved.id) === top && queued.length > 0) return;
    for (const conflict of openConflicts(state.view))
      if (isOutput(childOf(parentOf(conflict.path), conflict.formerName)))
        throw conflictError(what, conflict);
  }

  /** The files of a tree that are queued, or have a persist delay. */
  async pendingBelow(top: Path, isWanted: (path: Path) => boolean): Promise<InodeId[]> {
    const { state, pause } = this.#parts;
    const found = new Set<InodeId>();
    for await (const files of candidates(state, [top], pause))
      for (const { id } of files) {
        const path = state.view.pathOf(id);
        if (path !== null && isWanted(path)) found.add(id);
      }
    return [...found];
  }

  /** @param path names the job in the log @returns null when all are persisted or removed */
  async persist(
    call: Call,
    path: Path,
    fileIds: readonly InodeId[],
  ): Promise<FailedAttempt | null> {
    const { state, barrier, staging, world, onEvent } = this.#parts;
    staging.release(fileIds);
    let progress = { left: Infinity, atMs: 0 };
    for (let attempt = 1; ; attempt++) {
      const failed = await barrier.persist(call, fileIds);
      if (failed === null || !(mayBeAway(failed.error) || hasReason(failed.error, "NO_REPLICA")))
        return failed;
      if (attempt === 1)
        onEvent({ kind: "jobCommitDelayed", path, message: messageOf(failed.error) });
      const nowMs = world.clock.monotonicMs();
      const left = fileIds.filter((id) => state.view.persistRow(id) !== null).length;
      if (left < progress.left) progress = { left, atMs: nowMs };
      if (nowMs - progress.atMs >= OUTAGE_MAX_MS) return failed;
      await asStoreWait(call, sleep(backoffMs(attempt, RETRY), world));
    }
  }

  /** DATA_LOSS when no worker has the file; else as `PersistBarrier.forFile`. */
  errorOf(refused: string, failed: FailedAttempt): RockpoolError {
    const what = `${refused} before ${this.#parts.state.view.pathOf(failed.fileId)} is persisted`;
    if (!hasReason(failed.error, "NO_REPLICA"))
      return errorOf(failed, what, "See `rockpool fsadmin report changes`");
    mark("successMarker.outputLost");
    const remedy = "Start the worker that had it, or remove the output and run the job again";
    return new RockpoolError("DATA_LOSS", `${what}: no worker has its data. ${remedy}`, remedy);
  }
}
