/**
 * Runs ranged reads within one memory budget, and a concurrency limit for each mount. Relayed
 * ranges have limits of their own, since they wait for the other ranges of other workers.
 *
 * A range gets all its memory before its request is sent, so a connection never waits for a reader.
 * Ranges that a reader waits for go first, and background work leaves half of the connections and a
 * quarter of the memory to them. A mount takes memory only in proportion to what stays free, so one
 * whose store hangs cannot starve the others.
 * @module
 */
import { BoundedMap } from "../../common/bounded_map.ts";
import { RockpoolError } from "../../common/errors.ts";
import type { Timer, World } from "../../world/ports.ts";
import { bufferBytesOf, RangeMemory } from "./range_memory.ts";
import { StoreLoad } from "./store_load.ts";

/** A mount's running ranges take at most this many times the free memory. */
const SHARE = { demand: 3, background: 1.5 };
/** Background work takes the memory of unread ranges only when they are this old. */
const ABANDONED_MS = 5000;
const MOUNTS_MAX = 1024;

export type Attempt = {
  readonly signal: AbortSignal;
  readonly onThrottled: () => void;
  /** Reports that so many of the range's first bytes have arrived from peers. */
  readonly onPeerBytes: (count: number) => void;
};

export type RangeCost = {
  readonly mountId: bigint | undefined;
  readonly isRelayed?: boolean;
  readonly lengthBytes: number;
  /** Whether a reader waits for it. Call `dispatch` after setting it. */
  isDemand: boolean;
};

export type RangeRequest = RangeCost & {
  /** May run twice at a time. @returns bytes read; fewer only at the end of the file */
  read(into: Uint8Array, attempt: Attempt): Promise<number>;
  /** Gets the bytes that peers have sent so far, and null when these are no longer valid. */
  onProgress?(bytes: Buffer | null): void;
};

export type FetchedRange = {
  readonly bytes: Buffer;
  readonly isFromPeer: boolean;
  release(): void;
};

export type FetchLimits = { readonly memoryBytes: number; readonly concurrency: number };

type Job = {
  readonly request: RangeRequest;
  readonly resolve: (range: FetchedRange) => void;
  readonly reject: (error: unknown) => void;
  /** Running attempts: one, or two once it is hedged. */
  readonly attempts: Set<AbortController>;
  hedge: Timer | null;
};

const stopped = () => new RockpoolError("CANCELLED", "The worker stops");

export class RangeScheduler {
  readonly #memory: RangeMemory;
  readonly #concurrency: number;
  readonly #world: Pick<World, "clock" | "timers">;
  readonly #reclaim: (ageMinMs: number) => boolean;
  readonly #loads = new BoundedMap<bigint | undefined, StoreLoad>(MOUNTS_MAX);
  readonly #relayedLoads = new BoundedMap<bigint | undefined, StoreLoad>(MOUNTS_MAX);
  /** Bounded by the streams and load jobs that wait for them. */
  readonly #queued = new Set<Job>();
  readonly #jobs = new Set<Job>();
  #isStopped = false;

  /** @param reclaim releases a fetched range that nobody waits for; false when there is none */
  constructor(
    limits: FetchLimits,
    world: Pick<World, "clock" | "timers">,
    reclaim: (ageMinMs: number) => boolean,
  ) {
    this.#memory = new RangeMemory(limits.memoryBytes);
    this.#concurrency = limits.concurrency;
    this.#world = world;
    this.#reclaim = reclaim;
  }

  /** Whether a range would start at once. May reclaim memory for it. */
  admits(cost: RangeCost): boolean {
    const { lengthBytes, isDemand } = cost;
    const { runningCount, runningBytes, limit } = this.#loadOf(cost);
    if (runningCount >= (isDemand ? limit : limit / 2)) return false;
    const reserveBytes =
      isDemand || runningCount === 0
        ? runningBytes / SHARE.demand
        : Math.max(runningBytes / SHARE.background, this.#memory.budgetBytes / 4);
    // Relayed ranges wait for the other ranges of peers, which must always get memory.
    const forPeersBytes = cost.isRelayed === true ? this.#memory.budgetBytes / 8 : 0;
    while (
      this.#memory.freeBytes <
      Math.max(reserveBytes, forPeersBytes) + bufferBytesOf(lengthBytes)
    )
      if (!this.#reclaim(isDemand ? 0 : ABANDONED_MS)) return false;
    return true;
  }

  fetch(request: RangeRequest): Promise<FetchedRange> {
    if (this.#isStopped) return Promise.reject(stopped());
    return new Promise((resolve, reject) => {
      const job: Job = { request, resolve, reject, attempts: new Set(), hedge: null };
      this.#jobs.add(job);
      this.#queued.add(job);
      this.dispatch();
    });
  }

  /** Starts the ranges that may run now. */
  dispatch(): void {
    for (const isDemand of [true, false])
      for (const job of this.#queued) {
        if (job.request.isDemand !== isDemand || !this.admits(job.request)) continue;
        this.#queued.delete(job);
        if (job.request.isRelayed !== true) job.hedge ??= this.#hedgeLater(job);
        void this.#attempt(job);
      }
  }

  /** Fails all ranges, without waiting for a store that hangs. */
  stop(): void {
    this.#isStopped = true;
    for (const job of this.#jobs) this.#end(job).reject(stopped());
  }

  #loadOf({ mountId, isRelayed }: RangeCost): StoreLoad {
    const loads = isRelayed === true ? this.#relayedLoads : this.#loads;
    const load = loads.get(mountId) ?? new StoreLoad(this.#concurrency);
    loads.set(mountId, load);
    return load;
  }

  #hedgeLater(job: Job): Timer {
    const { lengthBytes } = job.request;
    const load = this.#loadOf(job.request);
    return this.#world.timers.after(load.hedgeAfterMs(lengthBytes), () => {
      if (load.takeHedge(lengthBytes)) this.#queued.add(job);
      else job.hedge = this.#hedgeLater(job);
      this.dispatch();
    });
  }

  /** The first success ends the job, or else the last failure. */
  async #attempt(job: Job): Promise<void> {
    const { request } = job;
    const aborter = new AbortController();
    const { signal } = aborter;
    const { clock } = this.#world;
    const load = this.#loadOf(request);
    const buffer = this.#memory.take(request.lengthBytes);
    const begunMs = clock.monotonicMs();
    const onThrottled = () => load.noteThrottled(begunMs, clock.monotonicMs());
    let peerBytes = 0;
    const onPeerBytes = (count: number) => {
      peerBytes = count;
      job.hedge?.cancel();
      request.onProgress?.(buffer.subarray(0, count));
    };
    const release = () => {
      request.onProgress?.(null);
      this.#memory.release(buffer);
      queueMicrotask(() => this.dispatch());
    };
    job.attempts.add(aborter);
    load.runningCount++;
    load.runningBytes += buffer.length;
    try {
      const count = await request.read(buffer.subarray(0, request.lengthBytes), {
        signal,
        onThrottled,
        onPeerBytes,
      });
      signal.throwIfAborted();
      job.attempts.delete(aborter);
      load.noteSuccess(count, clock.monotonicMs() - begunMs);
      const isFromPeer = peerBytes === request.lengthBytes;
      this.#end(job).resolve({ bytes: buffer.subarray(0, count), isFromPeer, release });
    } catch (error) {
      release();
      job.attempts.delete(aborter);
      if (job.attempts.size === 0) this.#end(job).reject(error);
    } finally {
      load.runningCount--;
      load.runningBytes -= buffer.length;
      this.dispatch();
    }
  }

  #end(job: Job): Job {
    this.#jobs.delete(job);
    this.#queued.delete(job);
    job.hedge?.cancel();
    for (const attempt of job.attempts) attempt.abort();
    return job;
  }
}
