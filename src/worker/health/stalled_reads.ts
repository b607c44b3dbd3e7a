/**
 * Finds the under stores that do not answer this worker's reads. Whether that is the worker's
 * fault or the store's, the leader decides.
 * @module
 */
import { BoundedMap } from "../../base/common/bounded_map.ts";
import { isRockpoolError } from "../../base/common/errors.ts";
import type { Clock } from "../../base/world/ports.ts";
import type { StorePlace } from "../fetch/cold_block.ts";

const STALL_MS = 400;
/** Several heartbeats. */
const FAILURE_TTL_MS = 3000;
const MOUNTS_MAX = 1024;

type Reads = {
  ufsPath: string;
  runningCount: number;
  /** The time of the last answer, or of the first read after a pause. */
  progressMs: number;
  failedMs: number;
};

export class StalledReads {
  readonly #clock: Clock;
  readonly #byMount = new BoundedMap<bigint, Reads>(MOUNTS_MAX);

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Settles like `read`. */
  async watch<T>({ mountId = 0n, ufsPath = "" }: StorePlace, read: Promise<T>): Promise<T> {
    const known = this.#byMount.get(mountId);
    const reads = known ?? { ufsPath, runningCount: 0, progressMs: 0, failedMs: -Infinity };
    if (known === undefined) this.#byMount.set(mountId, reads);
    reads.ufsPath = ufsPath;
    if (reads.runningCount++ === 0) reads.progressMs = this.#clock.monotonicMs();
    try {
      const result = await read;
      [reads.progressMs, reads.failedMs] = [this.#clock.monotonicMs(), -Infinity];
      return result;
    } catch (error) {
      if (isRockpoolError(error, "UNAVAILABLE") || isRockpoolError(error, "PERMISSION_DENIED"))
        reads.failedMs = this.#clock.monotonicMs();
      throw error;
    } finally {
      reads.runningCount--;
    }
  }

  /** A file of each such store. */
  places(): { mountId: bigint; ufsPath: string }[] {
    const nowMs = this.#clock.monotonicMs();
    const isStalled = ({ runningCount, progressMs, failedMs }: Reads) =>
      (runningCount > 0 && nowMs - progressMs > STALL_MS) || nowMs - failedMs < FAILURE_TTL_MS;
    return [...this.#byMount.entries()].flatMap(([mountId, reads]) =>
      isStalled(reads) ? { mountId, ufsPath: reads.ufsPath } : [],
    );
  }
}
