/**
 * Waits until files that are persisted in the background are in their under store.
 *
 * `fsync` waits for one file, or for all below a directory. A delete waits for the files that may
 * replace what it removes (successors.ts), before it is journaled. So a barrier has no replicated
 * state: after a failover the client's retry waits again.
 * @module
 */

import { BoundedMap } from "../../../base/common/bounded_map.ts";
import { isRockpoolError, messageOf, RockpoolError } from "../../../base/common/errors.ts";
import type { InodeId } from "../../../base/common/ids.ts";
import { isWithin, type Path } from "../../../base/common/path.ts";
import { forEachLimited } from "../../../base/world/concurrency.ts";
import { withTimeLimit } from "../../../base/world/waiting.ts";
import { conflictNameOf, openConflicts } from "../../commands/store_ops/conflicts.ts";
import type { Call } from "../../model/api.ts";
import { revisionOf, storedRevisionOf } from "../../model/edits/revisions.ts";
import { nodeIdOf } from "../../model/node_index.ts";
import { siblingsOf } from "../../model/posix/hard_links.ts";
import type { LeaderParts } from "../leader_parts.ts";
import { SYSTEM } from "../proposer.ts";
import { asStoreWait } from "../store_wait.ts";
import { ClientWrites } from "./client_writes.ts";
import { conflictError } from "./name_conflicts.ts";
import { pendingPersistsBelow, pendingPersistWithin } from "./pending_persists.ts";
import type { JournaledPersistQueue } from "./persist_queue.ts";
import type { FailedAttempt } from "./persist_scheduler.ts";
import { mayBeAway } from "./persist_task.ts";
import { successorsOf } from "./successors.ts";
import type { WriteBack } from "./write_back.ts";

/** Files of one barrier that are ahead of the queue at a time. */
const WINDOW = 16;
/** A failure can make the next attempt use another temporary directory, so it is not final. */
const ATTEMPTS_MAX = 3;
const HURRY_MS = 2000;
/** A delete waits so long for a silent worker that has the files of other clients. */
const STRANDED_MS_MAX = 20_000;
/** With write-back, every wait ends when a worker has been silent so long. A restart is shorter. */
const DEAD_MS = 45_000;
const BLOCKERS_MAX = 100;

const STRANDED_REMEDY =
  "Start that worker, or remove its file, or skip the check with `rockpool fs rm -U`";

type Waiter = Pick<Call, "givenUp" | "times">;
type Parts = LeaderParts & {
  readonly queue: Pick<JournaledPersistQueue, "scheduler">;
  readonly writeBack: Pick<WriteBack, "isChosen">;
};

export class PersistBarrier {
  readonly writes: ClientWrites;
  readonly #parts: Parts;
  /** Files of silent workers that have held up a delete. */
  readonly #blockers = new BoundedMap<InodeId, true>(BLOCKERS_MAX);

  constructor(parts: Parts) {
    this.#parts = parts;
    this.writes = new ClientWrites(parts);
  }

  /**
   * Waits for all names of a file. Returns at once unless one is queued or has a persist delay.
   * @throws RockpoolError UNAVAILABLE when a retry may succeed; otherwise FAILED_PRECONDITION, or
   * RESOURCE_EXHAUSTED for a full store
   */
  async forFile(call: Call, fileId: InodeId): Promise<void> {
    const { view } = this.#parts.state;
    await this.#forName(call, fileId);
    for (;;) {
      const file = view.inode(view.currentId(fileId));
      const names = file === null ? [] : siblingsOf(view, file);
      for (const { id } of names) await this.#forName(call, id);
      // A name whose upload starts over has a new inode.
      if (names.every(({ id }) => view.inode(id) !== null)) return;
    }
  }

  /**
   * Like `forFile`, also for the files with write-back below a directory. Fails if the store has
   * got one only under a conflict name.
   */
  async sync(call: Call, id: InodeId): Promise<void> {
    const isDirectory = this.#parts.state.view.inode(id)?.kind === "directory";
    await (isDirectory ? this.#syncDirectory(call, id) : this.#syncFile(call, id));
  }

  /** Without write-back, each writer has waited for its own file, or has got its error. */
  async #syncDirectory(call: Call, id: InodeId): Promise<void> {
    const { state, pause, writeBack } = this.#parts;
    const isWriteBack = (path: Path | null) => path !== null && writeBack.isChosen(call, path);
    const pending = await pendingPersistsBelow(state, id, pause);
    await forEachLimited(pending, WINDOW, async (fileId) => {
      if (isWriteBack(state.view.pathOf(fileId))) await this.#syncFile(call, fileId);
    });
    // A file that has yielded its name may have left the queue already.
    const directory = state.view.pathOf(id);
    for (const conflict of openConflicts(state.view))
      if (directory !== null && isWithin(directory, conflict.path) && isWriteBack(conflict.path))
        throw conflictError("Cannot persist", conflict);
  }

  async #syncFile(call: Call, fileId: InodeId): Promise<void> {
    await this.forFile(call, fileId);
    const { view } = this.#parts.state;
    const file = view.inode(view.currentId(fileId));
    if (file === null || conflictNameOf(view, file) === undefined) return;
    for (const conflict of openConflicts(view))
      if (conflict.nodeId === nodeIdOf(file)) throw conflictError("Cannot persist", conflict);
  }

  /** Like `sync`, after a change that has been made: the error must not look like a rejection. */
  async afterChange(call: Call, fileId: InodeId): Promise<void> {
    try {
      await this.sync(call, fileId);
    } catch (cause) {
      if (!isRockpoolError(cause) || cause.status === "UNAVAILABLE") throw cause;
      throw new RockpoolError("UNKNOWN", cause.message, cause.remedy, { cause });
    }
  }

  async #forName(call: Call, fileId: InodeId): Promise<void> {
    const { state, pause } = this.#parts;
    const file = state.view.inode(fileId);
    const path = file?.kind === "file" ? await pendingPersistWithin(state, file, pause) : null;
    if (path === null) return;
    const failed = await this.persist(call, [fileId]);
    if (failed === null) return;
    if (this.#parts.writeBack.isChosen(call, path) && this.#isStranded(fileId, DEAD_MS)) {
      const remedy = "Start that worker, or write the file again";
      const message = `Cannot persist ${path}: a worker with its only copy is silent. ${remedy}`;
      throw new RockpoolError("FAILED_PRECONDITION", message, remedy);
    }
    const remedy = "It is tried again; see `rockpool fsadmin report changes`";
    throw errorOf(failed, `Cannot persist ${path}`, remedy);
  }

  /**
   * Waits for the successors of a path that is about to be deleted. Throws like `forFile`, but
   * not for a file outside the path's tree that its store rejects.
   */
  async beforeDelete(call: Call, path: Path): Promise<void> {
    const { state, queue, pause } = this.#parts;
    if (queue.scheduler === null) return;
    const successors = await successorsOf(state, path, pause, (sinceMs) =>
      this.writes.workOf(call, sinceMs),
    );
    const failed =
      (await this.#outageAmong(call, successors.elsewhere)) ??
      (await this.persist(call, successors.inTree));
    // Only deletes can make space in a full store.
    if (failed === null || isFull(failed.error)) return;
    const successor = state.view.pathOf(failed.fileId);
    const what = `Cannot remove ${path} before the newer file ${successor} is persisted`;
    const remedy = `Remove ${successor} first, or skip this check with \`rockpool fs rm -U\``;
    if (!this.#isStranded(failed.fileId)) throw errorOf(failed, what, remedy);
    this.#blockers.setNewest(failed.fileId, true);
    // Its writer needs that worker anyway, and so waits for a restart.
    if (this.writes.hasWritten(call, failed.fileId) && !this.#isStranded(failed.fileId, DEAD_MS))
      throw errorOf(failed, what, remedy);
    const message = `${what}, and a worker with its only copy is silent. ${STRANDED_REMEDY}`;
    this.#parts.onEvent({ kind: "deleteBlocked", path, message });
    throw new RockpoolError("FAILED_PRECONDITION", message, STRANDED_REMEDY);
  }

  /** The paths of files that have held up a delete, while their workers are still silent. */
  blockersOfDeletes(): readonly Path[] {
    for (const [id] of this.#blockers.entries())
      if (!this.#isStranded(id)) this.#blockers.delete(id);
    return [...this.#blockers.entries()].flatMap(([id]) => this.#parts.state.view.pathOf(id) ?? []);
  }

  #isStranded(fileId: InodeId, forMs = STRANDED_MS_MAX): boolean {
    return (this.#parts.queue.scheduler?.strandedMs(fileId) ?? 0) >= forMs;
  }

  /**
   * Ends the persist delays of files, and persists them ahead of the queue for a moment.
   * @returns how many of them their store has rejected meanwhile
   */
  hurry(fileIds: readonly InodeId[]): Promise<number> {
    return withTimeLimit(
      async (givenUp) => {
        await forEachLimited(fileIds, WINDOW, (id) => this.#endDelay(id));
        let count = 0;
        try {
          for await (const { error } of this.#failuresAmong({ givenUp }, fileIds))
            if (!mayBeAway(error)) count++;
        } catch (error) {
          if (!isRockpoolError(error, "CANCELLED")) throw error;
        }
        return count;
      },
      HURRY_MS,
      this.#parts.world,
    );
  }

  /** Persists the files tied to a client. Its later deletes do not wait for rejected ones again. */
  async #outageAmong(call: Call, fileIds: readonly InodeId[]): Promise<FailedAttempt | null> {
    for await (const failed of this.#failuresAmong(call, fileIds)) {
      if (mayBeAway(failed.error)) return failed;
      this.writes.noteRejected(call, failed.fileId);
    }
    return null;
  }

  /** Attempts to persist all files. */
  async *#failuresAmong(call: Waiter, fileIds: readonly InodeId[]): AsyncGenerator<FailedAttempt> {
    for (let start = 0; start < fileIds.length; start += WINDOW) {
      const left = new Set(fileIds.slice(start, start + WINDOW));
      for (;;) {
        const failed = await this.persist(call, [...left]);
        if (failed === null) break;
        yield failed;
        left.delete(failed.fileId);
      }
    }
  }

  /** @returns null when each file is persisted or removed */
  async persist(call: Waiter, fileIds: readonly InodeId[]): Promise<FailedAttempt | null> {
    const { scheduler } = this.#parts.queue;
    const failures = new Map<InodeId, number>();
    for (let start = 0; scheduler !== null && start < fileIds.length; start += WINDOW) {
      const window = fileIds.slice(start, start + WINDOW);
      const isBehind = this.#goalOf(window);
      for (;;) {
        if (call.givenUp?.aborted === true) throw new RockpoolError("CANCELLED", "Cancelled");
        const left = await this.#enqueue(window.filter(isBehind));
        if (left.length === 0) break;
        const failed = await asStoreWait(call, scheduler.expedite(left));
        if (failed === null || !isBehind(failed.fileId) || !this.#isQueued(failed.fileId)) continue;
        const count = (failures.get(failed.fileId) ?? 0) + 1;
        if (count === ATTEMPTS_MAX || mayBeAway(failed.error)) return failed;
        failures.set(failed.fileId, count);
      }
    }
    return null;
  }

  /** Tests whether the store lacks the revision that a file has now. Later edits do not count. */
  #goalOf(fileIds: readonly InodeId[]): (fileId: InodeId) => boolean {
    const { view } = this.#parts.state;
    const wanted = new Map(fileIds.map((id) => [id, view.inode(id)]));
    return (id) => {
      const [then, now] = [wanted.get(id), view.inode(id)];
      return !!then && now !== null && (storedRevisionOf(now) ?? -1) < revisionOf(then);
    };
  }

  /** @returns those of the files that were in the queue, or have entered it */
  async #enqueue(fileIds: readonly InodeId[]): Promise<readonly InodeId[]> {
    const before = fileIds.filter((id) => this.#isQueued(id));
    await Promise.all(fileIds.map((id) => this.#endDelay(id)));
    return fileIds.filter((id) => before.includes(id) || this.#isQueued(id));
  }

  #isQueued(fileId: InodeId): boolean {
    const { view } = this.#parts.state;
    return view.persistRow(fileId) !== null && view.pathOf(fileId) !== null;
  }

  /** The row of the delay stays until its time, and has no effect then. */
  async #endDelay(fileId: InodeId): Promise<void> {
    const { state, proposer } = this.#parts;
    if (state.view.inode(fileId)?.persistence === "NOT_PERSISTED")
      await proposer.propose(SYSTEM, { kind: "persistLater", fileId, fromMs: 0, isDue: true });
  }
}

const isFull = (error: unknown) => isRockpoolError(error, "RESOURCE_EXHAUSTED");

/** The store's own status, such as NOT_FOUND, would be taken for that of the caller's path. */
export function errorOf({ error }: FailedAttempt, what: string, remedy: string): RockpoolError {
  const final = isFull(error) ? "RESOURCE_EXHAUSTED" : "FAILED_PRECONDITION";
  const status = mayBeAway(error) ? "UNAVAILABLE" : final;
  // Clients receive no separate remedy for errors of the masters.
  return new RockpoolError(status, `${what}: ${messageOf(error)}. ${remedy}`, remedy, {
    cause: error,
  });
}
