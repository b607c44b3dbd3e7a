/**
 * Finds workers that are cut off from a store, so that others persist their files.
 *
 * A worker whose upload fails or takes long probes the store. It is cut off if it gets no answer
 * while another worker does. So neither a slow link nor an outage of the store ends an upload.
 * @module
 */
import { BoundedMap } from "../../../common/bounded_map.ts";
import type { WorkerNetAddress } from "../../../common/file_facts.ts";
import type { WorkerId } from "../../../common/ids.ts";
import { mark } from "../../../common/marks.ts";
import { mustResend } from "../../../common/staging.ts";
import type { World } from "../../../world/ports.ts";
import type { PersistTask, WorkerControl } from "./persist_task.ts";

const PROBE_EVERY_MS = 5000;
/** Other workers that are asked. */
const WITNESSES_MAX = 3;
const ROUTES_MAX = 10_000;

type Workers = ReadonlyMap<WorkerId, WorkerNetAddress>;
type Parts = {
  readonly control: WorkerControl;
  readonly world: Pick<World, "clock" | "timers">;
  readonly workers: () => Workers;
};
type Upload = {
  readonly workerId: WorkerId;
  readonly task: PersistTask;
  readonly abort: AbortController;
};
/** From one worker to one store. */
type Route = { isCut: boolean; probeAtMs: number; probe: Promise<void> };

const keyOf = (workerId: WorkerId, { mountId }: PersistTask) => `${workerId} ${mountId}`;

export class StoreReach {
  readonly #parts: Parts;
  readonly #routes = new BoundedMap<string, Route>(ROUTES_MAX);

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Settles like `work`, and aborts the upload if its worker turns out to be cut off. */
  async watch<T>({ workerId, task, abort }: Upload, work: Promise<T>): Promise<T> {
    const { timers } = this.#parts.world;
    const check = async () => {
      if (!abort.signal.aborted && (await this.#probe(workerId, task)))
        abort.abort(mustResend(`Worker ${workerId} cannot reach the under store`));
    };
    const tick = () => {
      timer = timers.after(PROBE_EVERY_MS, tick);
      void check();
    };
    let timer = timers.after(PROBE_EVERY_MS, tick);
    const stop = () => {
      timer.cancel();
      abort.signal.removeEventListener("abort", stop);
    };
    abort.signal.addEventListener("abort", stop);
    work.catch(check);
    return work.finally(stop);
  }

  /**
   * The holders of a file that reach its store, or else the other workers that do.
   * @param held bytes of the file by worker
   */
  candidates(
    task: PersistTask,
    held: ReadonlyMap<WorkerId, number>,
    live: Workers,
  ): Iterable<readonly [WorkerId, number]> {
    const reaches = (id: WorkerId) => {
      if (this.#routes.get(keyOf(id, task))?.isCut !== true) return true;
      void this.#probe(id, task);
      return false;
    };
    const holders = [...held].filter(([id]) => reaches(id));
    if (holders.length > 0) return holders;
    mark("persist.byAnotherWorker");
    const others = [...live.keys()].filter(reaches);
    return others.length > 0 ? others.map((id) => [id, 0]) : held;
  }

  /** Shares a running or recent probe. @returns whether the worker is cut off */
  async #probe(workerId: WorkerId, task: PersistTask): Promise<boolean> {
    const { clock } = this.#parts.world;
    const key = keyOf(workerId, task);
    const route = this.#routes.get(key) ?? {
      isCut: false,
      probeAtMs: -Infinity,
      probe: Promise.resolve(),
    };
    this.#routes.set(key, route);
    if (clock.monotonicMs() >= route.probeAtMs) {
      route.probeAtMs = Infinity;
      route.probe = this.#isCut(workerId, task).then((isCut) => {
        route.isCut = isCut;
        route.probeAtMs = clock.monotonicMs() + PROBE_EVERY_MS;
      });
    }
    await route.probe;
    return route.isCut;
  }

  async #isCut(workerId: WorkerId, task: PersistTask): Promise<boolean> {
    const workers = this.#parts.workers();
    const reaches = (worker: WorkerNetAddress) => this.#parts.control.reachesStore(worker, task);
    const own = workers.get(workerId);
    // A worker that was cut off may be back, and may be the only other one.
    const rankOf = (id: WorkerId) => (this.#routes.get(keyOf(id, task))?.isCut ? 1 : 0);
    const others = [...workers]
      .filter(([id]) => id !== workerId)
      .sort(([a], [b]) => rankOf(a) - rankOf(b));
    if (own === undefined || others.length === 0 || (await reaches(own))) return false;
    const answers = await Promise.all(
      others.slice(0, WITNESSES_MAX).map(([, one]) => reaches(one)),
    );
    // The store may just have come back.
    return answers.includes(true) && !(await reaches(own));
  }
}
