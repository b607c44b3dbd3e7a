/**
 * Makes a job durable before it reports success.
 *
 * Invariant: a success marker gets its name only after the under store has the files of its
 * directory tree. The wait precedes the journal entry, so a retry after a failover waits again.
 * @module
 */

import { backoffMs } from "../../../base/common/backoff.ts";
import { hasReason, messageOf, RockpoolError } from "../../../base/common/errors.ts";
import type { InodeId } from "../../../base/common/ids.ts";
import { mark } from "../../../base/common/marks.ts";
import { isWithin, nameOf, type Path, parentOf } from "../../../base/common/path.ts";
import { sleep } from "../../../base/world/waiting.ts";
import { openConflicts } from "../../commands/store_ops/conflicts.ts";
import type { Call } from "../../model/api.ts";
import type { Command } from "../../model/command.ts";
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
export const OUTAGE_MAX_MS = 60_000;
const RETRY = { minMs: 20, maxMs: 1000 };

type Parts = LeaderParts & {
  readonly barrier: PersistBarrier;
  readonly staging: StagingDirectories;
};

export class SuccessMarkers {
  readonly #parts: Parts;
  readonly #names: readonly string[];

  constructor(parts: Parts, names: readonly string[]) {
    this.#parts = parts;
    this.#names = names;
  }

  isMarker(path: Path): boolean {
    return this.#names.includes(nameOf(path));
  }

  /**
   * Waits before a command that puts a file at `path`, unless it is going to be refused.
   * @throws RockpoolError DATA_LOSS when no worker has a file; else as `PersistBarrier.forFile`
   */
  async before(call: Call, path: Path, command: Command): Promise<void> {
    if (!this.isMarker(path) || !this.#parts.proposer.isValid(call.principal, command)) return;
    const failed = await this.#persist(call, path, await this.#pendingBeside(path));
    if (failed !== null) throw this.#errorOf(path, failed);
    for (const conflict of openConflicts(this.#parts.state.view))
      if (!this.#names.includes(conflict.formerName) && this.#isOutput(path, conflict.path))
        throw conflictError(`Cannot write ${path}`, conflict);
  }

  /**
   * Waits for the marker itself, once it is complete. If the store fails, it stays queued and the
   * job succeeds: the output is durable, and readers may have seen the marker.
   */
  async after(call: Call, path: Path, fileId: InodeId): Promise<void> {
    if (this.isMarker(path) && this.#parts.state.view.persistRow(fileId) !== null)
      await this.#persist(call, path, [fileId]);
  }

  /** Staging directories further down belong to other jobs, or to attempts that have failed. */
  #isOutput(marker: Path, path: Path): boolean {
    const { state, staging } = this.#parts;
    const mountOf = (at: Path) => state.view.mounts().resolve(at).mount.mountId;
    return (
      path !== marker &&
      isWithin(parentOf(marker), path) &&
      mountOf(path) === mountOf(marker) &&
      !staging.matches(`${parentOf(path)}/`.slice(marker.lastIndexOf("/")))
    );
  }

  async #pendingBeside(marker: Path): Promise<InodeId[]> {
    const { state, pause } = this.#parts;
    const found = new Set<InodeId>();
    for await (const files of candidates(state, [parentOf(marker)], pause))
      for (const { id } of files) {
        const path = state.view.pathOf(id);
        if (path !== null && this.#isOutput(marker, path)) found.add(id);
      }
    return [...found];
  }

  async #persist(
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

  #errorOf(marker: Path, failed: FailedAttempt): RockpoolError {
    const file = this.#parts.state.view.pathOf(failed.fileId);
    const what = `Cannot write ${marker} before ${file} is persisted`;
    if (!hasReason(failed.error, "NO_REPLICA"))
      return errorOf(failed, what, "See `rockpool fsadmin report changes`");
    mark("successMarker.outputLost");
    const remedy = "Start the worker that had it, or remove the output and run the job again";
    return new RockpoolError("DATA_LOSS", `${what}: no worker has its data. ${remedy}`, remedy);
  }
}
