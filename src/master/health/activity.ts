/**
 * The last hour of reads and store requests in the cluster, from the metrics in heartbeats.
 *
 * Workers send counts since their start to every master. Each master books the increases, so a new
 * leader has the history, too. It is kept in memory only.
 * @module
 */
import { BoundedMap } from "../../base/common/bounded_map.ts";
import { COST_METRIC } from "../../base/common/directory_costs.ts";
import type { CacheUse, HistoryPoint, StoreHealth } from "../../base/telemetry/health_report.ts";
import type { World } from "../../base/world/ports.ts";
import type { Metric } from "../../network/proto/gen/common.ts";

export const INTERVAL_MS = 10_000;
const RECENT_MS = 60_000;
const INTERVALS_MAX = 3_600_000 / INTERVAL_MS;
const SOURCES_MAX = 10_000;
const STORES_MAX = 1024;

export type Reported = Pick<Metric, "name" | "value" | "tags">;

type OnCost = (tags: Reported["tags"], increase: number) => void;

const CACHE_COUNTERS: ReadonlyMap<string, keyof CacheUse> = new Map([
  ["BytesReadCache", "hitBytes"],
  ["BytesReadLocal", "hitBytes"],
  ["BytesReadUfsAll", "missBytes"],
  ["ReadsCached", "savedRequests"],
]);
const STORE_COUNTERS: ReadonlyMap<string, keyof StoreCounts> = new Map([
  ["StoreRequests", "calls"],
  ["StoreSentRequests", "requests"],
  ["StoreErrors", "errors"],
  ["StoreTimedRequests", "timedRequests"],
  ["StoreTimedMs", "timedMs"],
]);

/** All lookups, reads and listings, less the one request that each miss would take anyway. */
const ADDED_REQUESTS: ReadonlyMap<string, 1 | -1> = new Map([
  ["StoreTimedRequests", 1],
  ["StoreListedPages", 1],
  ["ReadsMissed", -1],
]);

export class StoreCounts {
  /** Driver calls. Each may send any number of requests. */
  calls = 0;
  requests = 0;
  errors = 0;
  timedRequests = 0;
  timedMs = 0;
}

class Interval {
  begunMs = 0;
  addedRequests = 0;
  readonly cache = { hitBytes: 0, missBytes: 0, savedRequests: 0 };
  readonly stores = new Map<string, StoreCounts>();
}

class Store {
  readonly totals = new StoreCounts();
  isDown = false;
  failure: string | null = null;
  failedMs = Number.NEGATIVE_INFINITY;
}

export class Activity {
  readonly #clock: World["clock"];
  /** The previous report of each process. */
  readonly #sources = new BoundedMap<string, Map<string, number>>(SOURCES_MAX);
  readonly #stores = new BoundedMap<string, Store>(STORES_MAX);
  #current = new Interval();
  /** Oldest first; the last one is the current one. */
  #intervals = [this.#current];
  #history: readonly HistoryPoint[] = [];

  readonly #onCost: OnCost;

  constructor(clock: World["clock"], onCost: OnCost = () => {}) {
    this.#onCost = onCost;
    this.#clock = clock;
    this.#current.begunMs = clock.monotonicMs();
  }

  /** @param hasPast whether the first report of this process has counts from before the history */
  report(sourceId: string, metrics: readonly Reported[], hasPast: () => boolean): void {
    const known = this.#sources.get(sourceId);
    const source = known ?? new Map<string, number>();
    const isBaseline = known === undefined && hasPast();
    this.#sources.set(sourceId, source);
    for (const { name = "", value = 0, tags } of metrics) {
      if (!Number.isFinite(value)) continue;
      const isCost = name === COST_METRIC;
      const key = `${name} ${isCost ? [tags.get("directory"), tags.get("cost")] : tags.get("store")}`;
      const before = source.get(key) ?? 0;
      source.set(key, value);
      // A count falls when its process restarts.
      const increase = value < before ? value : value - before;
      if (increase <= 0 || isBaseline) continue;
      if (isCost) this.#onCost(tags, increase);
      else this.#book(name, tags, increase);
    }
  }

  /** Books bytes that a client has read from block files by itself. */
  addShortCircuit(bytes: number): void {
    this.#current.cache.hitBytes += bytes;
  }

  /** Must be called every {@link INTERVAL_MS}. */
  endInterval(backlogFileCount: number): void {
    const { cache, stores, begunMs } = this.#current;
    const latencyMs = Object.fromEntries(
      [...stores]
        .filter(([, counts]) => counts.timedRequests > 0)
        .map(([uri, counts]) => [uri, counts.timedMs / counts.timedRequests]),
    );
    const durationMs = this.#clock.monotonicMs() - begunMs;
    const point = { ...cache, atMs: this.#clock.wallMs(), durationMs, backlogFileCount, latencyMs };
    this.#history = [...this.#history, point].slice(-INTERVALS_MAX);
    this.#current = new Interval();
    this.#current.begunMs = begunMs + durationMs;
    this.#intervals = [...this.#intervals.slice(-INTERVALS_MAX), this.#current];
  }

  get history(): readonly HistoryPoint[] {
    return this.#history;
  }

  cacheUse(): CacheUse {
    const sum = (field: keyof CacheUse) =>
      this.#intervals.reduce((total, { cache }) => total + cache[field], 0);
    return {
      hitBytes: sum("hitBytes"),
      missBytes: sum("missBytes"),
      savedRequests: sum("savedRequests"),
    };
  }

  /** See `HealthReport`. */
  addedRequests(): number {
    const sum = this.#intervals.reduce((total, { addedRequests }) => total + addedRequests, 0);
    return Math.max(0, sum);
  }

  /** Counts since this master's start. */
  totalsOf(uri: string): Readonly<StoreCounts> {
    return this.#stores.get(uri)?.totals ?? new StoreCounts();
  }

  stateOf(uri: string): Pick<StoreHealth, "state" | "failure"> {
    const store = this.#stores.get(uri);
    if (store === undefined) return { state: "unknown", failure: null };
    const { isDown, failure, failedMs } = store;
    if (isDown) return { state: "down", failure };
    const isDegraded = this.#clock.monotonicMs() - failedMs < RECENT_MS;
    return isDegraded ? { state: "degraded", failure } : { state: "up", failure: null };
  }

  trafficOf(uri: string): Pick<StoreHealth, "requests" | "errors" | "latencyMs"> {
    const sum = (field: keyof StoreCounts, intervals = this.#intervals) =>
      intervals.reduce((total, { stores }) => total + (stores.get(uri)?.[field] ?? 0), 0);
    const recent = this.#intervals.slice(-RECENT_MS / INTERVAL_MS);
    const timed = sum("timedRequests", recent);
    const latencyMs = timed === 0 ? null : sum("timedMs", recent) / timed;
    return { requests: sum("requests"), errors: sum("errors"), latencyMs };
  }

  /** @param durationMs reaches back to the start of an interval */
  requestsWithin(uri: string, durationMs: number): number {
    const sinceMs = this.#clock.monotonicMs() - durationMs - INTERVAL_MS / 2;
    return this.#intervals
      .filter(({ begunMs }) => begunMs > sinceMs)
      .reduce((total, { stores }) => total + (stores.get(uri)?.requests ?? 0), 0);
  }

  #book(name: string, tags: Reported["tags"], increase: number): void {
    this.#current.addedRequests += increase * (ADDED_REQUESTS.get(name) ?? 0);
    const ofCache = CACHE_COUNTERS.get(name);
    if (ofCache !== undefined) this.#current.cache[ofCache] += increase;
    const [field, uri] = [STORE_COUNTERS.get(name), tags.get("store")];
    if (field === undefined || uri === undefined) return;
    const store = this.#stores.get(uri) ?? new Store();
    const counts = this.#current.stores.get(uri) ?? new StoreCounts();
    this.#stores.set(uri, store);
    this.#current.stores.set(uri, counts);
    store.totals[field] += increase;
    counts[field] += increase;
    if (field === "errors") store.failedMs = this.#clock.monotonicMs();
    if (field !== "calls") return;
    const failure = tags.get("failure") ?? "";
    store.isDown = failure !== "";
    if (store.isDown) store.failure = failure;
  }
}
