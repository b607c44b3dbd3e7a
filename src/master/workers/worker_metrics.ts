/**
 * Sums the metrics of all workers for the `Cluster.*` values.
 *
 * With each heartbeat, workers send their counts since their start to every master, so a new leader
 * knows the sums at once. Counts from before a worker's restart, and those of forgotten workers,
 * stay in the sums.
 * @module
 */
import type { WorkerId } from "../../base/common/ids.ts";
import type { Clock } from "../../base/world/ports.ts";

/** Counters that are summed, by the worker's name for them. */
export const SUMMED_COUNTERS = [
  "BytesReadCache",
  "BytesReadLocal",
  "BytesReadRemote",
  "BytesReadUfsAll",
  "BytesWrittenLocal",
  "BytesWrittenRemote",
  "BytesWrittenUfsAll",
  "ReadsCached",
] as const;
/** Gauges that are summed. */
export const SUMMED_GAUGES = ["ActiveRpcReadCount", "ActiveRpcWriteCount"] as const;
export type SummedCounter = (typeof SUMMED_COUNTERS)[number];
export type SummedGauge = (typeof SUMMED_GAUGES)[number];

const RATE_WINDOW_MS = 60_000;
/** Interval of samples; at least two are within the window. */
const SAMPLE_EVERY_MS = 5_000;

type Sums = { readonly atMs: number; readonly totals: ReadonlyMap<string, number> };

export class WorkerMetrics {
  readonly #clock: Clock;
  /** The last report of each worker since its last start. */
  readonly #reports = new Map<WorkerId, ReadonlyMap<string, number>>();
  /** Sums of counts from before restarts, and of forgotten workers. */
  readonly #past = new Map<string, number>();
  #samples: Sums[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  report(workerId: WorkerId, values: ReadonlyMap<string, number>): void {
    const before = this.#reports.get(workerId);
    if (
      before !== undefined &&
      SUMMED_COUNTERS.some((name) => numberIn(values, name) < numberIn(before, name))
    )
      this.#keep(before);
    this.#reports.set(workerId, values);
    this.#sample();
  }

  /**
   * Removes the gauges of lost workers. Their counts stay, and are not counted twice when they
   * return.
   * @param known live workers, and lost ones that are not forgotten yet
   */
  retain(live: ReadonlySet<WorkerId>, known: ReadonlySet<WorkerId>): void {
    for (const [workerId, values] of this.#reports) {
      if (live.has(workerId)) continue;
      if (!known.has(workerId)) {
        this.#keep(values);
        this.#reports.delete(workerId);
        continue;
      }
      const counts = new Map(SUMMED_COUNTERS.map((name) => [name, numberIn(values, name)]));
      // A lost worker has no current activity.
      this.#reports.set(workerId, counts);
    }
  }

  total(name: SummedCounter | SummedGauge): number {
    let total = this.#past.get(name) ?? 0;
    for (const values of this.#reports.values()) total += numberIn(values, name);
    return total;
  }

  /** Bytes per minute over the last minute, like Alluxio's throughput metrics. */
  perMinute(name: SummedCounter): number {
    this.#sample();
    const [oldest] = this.#samples;
    const elapsedMs = oldest === undefined ? 0 : this.#clock.monotonicMs() - oldest.atMs;
    if (oldest === undefined || elapsedMs < 1) return 0;
    const grown = this.total(name) - numberIn(oldest.totals, name);
    return Math.max(0, Math.round((grown * RATE_WINDOW_MS) / Math.max(elapsedMs, SAMPLE_EVERY_MS)));
  }

  #keep(values: ReadonlyMap<string, number>): void {
    for (const name of SUMMED_COUNTERS)
      this.#past.set(name, (this.#past.get(name) ?? 0) + numberIn(values, name));
  }

  #sample(): void {
    const nowMs = this.#clock.monotonicMs();
    const newest = this.#samples.at(-1);
    if (newest !== undefined && nowMs - newest.atMs < SAMPLE_EVERY_MS) return;
    const totals = new Map(SUMMED_COUNTERS.map((name) => [name, this.total(name)]));
    this.#samples.push({ atMs: nowMs, totals });
    // Keeps the last sample before the window, where the rate starts.
    while ((this.#samples[1]?.atMs ?? nowMs) <= nowMs - RATE_WINDOW_MS) this.#samples.shift();
  }
}

function numberIn(values: ReadonlyMap<string, number>, name: string): number {
  const value = values.get(name) ?? 0;
  return Number.isFinite(value) ? value : 0;
}
