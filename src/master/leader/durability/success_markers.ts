/**
 * Makes a job durable before it reports success.
 *
 * Invariant: a success marker gets its name only after the under store has the files of its
 * directory tree. The wait precedes the journal entry, so a retry after a failover waits again.
 * @module
 */

import type { InodeId } from "../../../base/common/ids.ts";
import { isWithin, nameOf, type Path, parentOf } from "../../../base/common/path.ts";
import { openConflicts } from "../../commands/store_ops/conflicts.ts";
import type { Call } from "../../model/api.ts";
import type { Command } from "../../model/command.ts";
import type { LeaderParts } from "../leader_parts.ts";
import type { JobCommits } from "./job_commits.ts";
import { conflictError } from "./name_conflicts.ts";
import type { StagingDirectories } from "./staging_directories.ts";

type Parts = LeaderParts & { readonly jobs: JobCommits; readonly staging: StagingDirectories };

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
    const { jobs } = this.#parts;
    const output = await jobs.pendingBelow(parentOf(path), (one) => this.#isOutput(path, one));
    const failed = await jobs.persist(call, path, output);
    if (failed !== null) throw jobs.errorOf(`Cannot write ${path}`, failed);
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
      await this.#parts.jobs.persist(call, path, [fileId]);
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
}
