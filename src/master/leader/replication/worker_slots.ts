/**
 * Counts the blocks that each worker fetches for this leader, for all parts that order them.
 *
 * A worker fetches only a few blocks of a mount at a time, including those for its readers, so load
 * jobs and replication share the rest. Mounts have slots of their own, since a store may hang.
 * @module
 */
import type { WorkerId } from "../../../common/ids.ts";

/**
 * Blocks of a mount that a worker fetches at a time: `RUNNING_MAX` of worker/streams/cache_jobs.ts.
 */
const FETCHES_MAX = 8;
/** Slots that replication leaves free for readers, and load jobs for readers and replication. */
export const LEFT_BY_REPLICATION = 1;
export const LEFT_BY_LOAD_JOBS = 2;

/** The mount of a block's file; null for a file that is not persisted. */
type MountId = bigint | null;

export class WorkerSlots {
  /** By worker and mount. */
  readonly #taken = new Map<string, number>();
  readonly #listeners: (() => void)[] = [];

  takenAt(workerId: WorkerId, mountId: MountId): number {
    return this.#taken.get(`${workerId} ${mountId}`) ?? 0;
  }

  /** @param left slots that must stay free for others */
  hasFree(workerId: WorkerId, mountId: MountId, left: number): boolean {
    return this.takenAt(workerId, mountId) < FETCHES_MAX - left;
  }

  /**
   * Takes a slot, which must be released once, when the worker has answered or the order was
   * aborted.
   */
  take(workerId: WorkerId, mountId: MountId): void {
    this.#taken.set(`${workerId} ${mountId}`, this.takenAt(workerId, mountId) + 1);
  }

  release(workerId: WorkerId, mountId: MountId): void {
    const left = this.takenAt(workerId, mountId) - 1;
    if (left > 0) this.#taken.set(`${workerId} ${mountId}`, left);
    else this.#taken.delete(`${workerId} ${mountId}`);
    for (const listener of this.#listeners) listener();
  }

  /** Called each time a slot is released. */
  onRelease(listener: () => void): void {
    this.#listeners.push(listener);
  }
}
