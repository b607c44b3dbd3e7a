/**
 * Has other workers persist the files of one that is cut off from their store
 * (workers/health/worker_health.ts). Neither a slow link nor an outage of the store ends an upload.
 * @module
 */
import type { WorkerId } from "../../../base/common/ids.ts";
import { mark } from "../../../base/common/marks.ts";
import { mustResend } from "../../../base/common/staging.ts";
import type { Timers } from "../../../base/world/ports.ts";
import type { PersistTask } from "./persist_task.ts";

const CHECK_EVERY_MS = 5000;
/** An upload is costly to repeat, so its worker must have failed a second probe. */
const CUT_OFF_MS_MIN = 12_000;

export type StoreHealth = {
  suspectStore(id: WorkerId, place: { mountId: bigint; ufsPath: string }, use: "upload"): void;
  cutOffMs(id: WorkerId, mountId: bigint): number | null;
};
type Upload = {
  readonly workerId: WorkerId;
  readonly task: PersistTask;
  readonly abort: AbortController;
};

export class StoreReach {
  readonly #health: StoreHealth;
  readonly #timers: Timers;

  constructor(health: StoreHealth, timers: Timers) {
    this.#health = health;
    this.#timers = timers;
  }

  /** Settles like `work`, and aborts the upload if its worker turns out to be cut off. */
  async watch<T>({ workerId, task, abort }: Upload, work: Promise<T>): Promise<T> {
    const { mountId, tempUfsPath: ufsPath } = task;
    const check = (cutOffMsMin: number) => {
      if (abort.signal.aborted) return;
      if ((this.#health.cutOffMs(workerId, mountId) ?? -1) >= cutOffMsMin)
        abort.abort(mustResend(`Worker ${workerId} cannot reach the under store`));
      else this.#health.suspectStore(workerId, { mountId, ufsPath }, "upload");
    };
    const tick = () => {
      timer = this.#timers.after(CHECK_EVERY_MS, tick);
      check(CUT_OFF_MS_MIN);
    };
    let timer = this.#timers.after(CHECK_EVERY_MS, tick);
    const stop = () => {
      timer.cancel();
      abort.signal.removeEventListener("abort", stop);
    };
    abort.signal.addEventListener("abort", stop);
    work.catch(() => check(0)); // or the same worker is ordered to send its held object again
    return work.finally(stop);
  }

  /**
   * The holders of a file that reach its store, or else the other workers that do.
   * @param held bytes of the file by worker
   */
  candidates(
    { mountId }: PersistTask,
    held: ReadonlyMap<WorkerId, number>,
    live: ReadonlyMap<WorkerId, unknown>,
  ): Iterable<readonly [WorkerId, number]> {
    const reaches = (id: WorkerId) => this.#health.cutOffMs(id, mountId) === null;
    const holders = [...held].filter(([id]) => reaches(id));
    if (holders.length > 0) return holders;
    mark("persist.byAnotherWorker");
    const others = [...live.keys()].filter(reaches);
    return others.length > 0 ? others.map((id) => [id, 0]) : held;
  }
}
