/**
 * Runs ranged reads within one memory budget, and a concurrency limit for each mount. Relayed
 * ranges have limits of their own, since they wait for the other ranges of other workers.
 *
 * A range reserves all its memory before its request is sent, so a connection never waits for a
 * reader. Ranges that a reader waits for go first, and background work leaves half of the
 * connections and a quarter of the memory to them. A mount takes memory only in proportion to what
 * stays free, so one whose store hangs cannot starve the others. A free connection
 * goes to the user who has the fewest, and one below their share may use those reserves.
 * @module
 */
import { BoundedMap } from "../../base/common/bounded_map.ts";
import { RockpoolError } from "../../base/common/errors.ts";
import { invariant } from "../../base/common/invariant.ts";
import { PAGE_BYTES } from "../../base/common/limits.ts";
import { pageCountOf } from "../../base/kernels/block_kernel.ts";
import type { Timer, World } from "../../base/world/ports.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import { lengthOfAll, type Payload, releaseAll } from "../../data_plane/payload.ts";
import { StoreLoad } from "./store_load.ts";

/** A mount's running ranges take at most this many times the free memory. */
const SHARE = { demand: 3, background: 1.5 };
/** Background work takes the memory of unread ranges only when they are this old. */
const ABANDONED_MS = 5000;
const MOUNTS_MAX = 1024;

export type Attempt = {
  readonly signal: AbortSignal;
  readonly onThrottled: () => void;
  /** Adds the next bytes of the range, and takes over the reference. */
  readonly add: (piece: Payload, isFromPeer: boolean) => void;
};

export type RangeCost = {
  readonly mountId: bigint | undefined;
  /** Left out for the cluster's own work. */
  readonly user?: string | undefined;
  readonly isRelayed?: boolean;
  readonly lengthBytes: number;
  /** Whether a reader waits for it. Call `dispatch` after setting it. */
  isDemand: boolean;
};

export type RangeRequest = RangeCost & {
  /** May run twice at a time. It adds fewer bytes only at the end of the file. */
  read(attempt: Attempt): Promise<void>;
  /** Gets the pieces that peers have sent so far, and null when these are no longer valid. */
  onProgress?(pieces: readonly Payload[] | null): void;
};

export type FetchedRange = {
  readonly pieces: readonly Payload[];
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

type Running = Pick<StoreLoad, "runningCount" | "runningBytes">;

const chargeOf = (lengthBytes: number) => pageCountOf(lengthBytes) * PAGE_BYTES;
const lineOf = ({ mountId, isRelayed, user }: RangeCost) => `${mountId} ${isRelayed} ${user}`;
const stopped = () => new RockpoolError("CANCELLED", "The worker stops");

export class RangeScheduler {
  readonly #budgetBytes: number;
  #freeBytes: number;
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
    this.#budgetBytes = limits.memoryBytes;
    this.#freeBytes = limits.memoryBytes;
    this.#concurrency = limits.concurrency;
    this.#world = world;
    this.#reclaim = reclaim;
  }

  /** Whether a range would start at once. May reclaim memory for it. */
  admits(cost: RangeCost): boolean {
    const { user = "", isDemand } = cost;
    const load = this.loadOf(cost);
    const { runningCount, limit, users } = load;
    const nowMs = this.#world.clock.monotonicMs();
    const { isBehind, claimedCount } = users.standingOf(user, limit / 2, nowMs);
    const slotCount = isBehind ? limit : isDemand ? limit - claimedCount : limit / 2;
    const fits =
      runningCount < slotCount && this.#hasMemory(cost, isBehind ? users.of(user) : load, isBehind);
    if (!fits && isBehind && !isDemand) users.claim(user, nowMs);
    return fits;
  }

  /** @param load the running ranges that count against this one */
  #hasMemory(cost: RangeCost, load: Running, isBehind: boolean): boolean {
    const { lengthBytes, isDemand } = cost;
    const { runningCount, runningBytes } = load;
    if (!isDemand && runningCount > 0 && !dataPlane().pool.hasSpare(lengthBytes)) return false;
    const reserveBytes =
      isDemand || runningCount === 0
        ? runningBytes / SHARE.demand
        : Math.max(runningBytes / SHARE.background, this.#budgetBytes / (isBehind ? 8 : 4));
    // Relayed ranges wait for the other ranges of peers, which must always get memory.
    const forPeersBytes = cost.isRelayed === true ? this.#budgetBytes / 8 : 0;
    while (this.#freeBytes < Math.max(reserveBytes, forPeersBytes) + chargeOf(lengthBytes))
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
    if (this.#queued.size === 0) return;
    for (const isDemand of [true, false]) {
      const wanted = this.#queued.values().filter(({ request }) => request.isDemand === isDemand);
      const lines = [...Map.groupBy(wanted, ({ request }) => lineOf(request)).values()];
      this.#startInTurns(new Set(lines.map((jobs) => jobs.reverse())));
    }
  }

  /** @param lines the queued ranges of each user at each store, the oldest last */
  #startInTurns(lines: Set<Job[]>): void {
    const runningCountOf = ([job]: readonly Job[]) =>
      job === undefined
        ? 0
        : this.loadOf(job.request).users.of(job.request.user ?? "").runningCount;
    while (lines.size > 0) {
      const line = lines.values().reduce((a, b) => (runningCountOf(b) < runningCountOf(a) ? b : a));
      const job = line.pop();
      if (job === undefined || line.length === 0) lines.delete(line);
      if (job === undefined || !this.#queued.has(job) || !this.admits(job.request)) continue;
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

  /** The load of the ranges that share a limit with this one. */
  loadOf({ mountId, isRelayed }: RangeCost): StoreLoad {
    const loads = isRelayed === true ? this.#relayedLoads : this.#loads;
    const load = loads.get(mountId) ?? new StoreLoad(this.#concurrency);
    loads.set(mountId, load);
    return load;
  }

  #hedgeLater(job: Job): Timer {
    const { lengthBytes } = job.request;
    const load = this.loadOf(job.request);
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
    const load = this.loadOf(request);
    const chargeBytes = chargeOf(request.lengthBytes);
    invariant(chargeBytes <= this.#freeBytes, "fetched ranges stay within their budget");
    this.#freeBytes -= chargeBytes;
    const begunMs = clock.monotonicMs();
    const onThrottled = () => load.noteThrottled(begunMs, clock.monotonicMs());
    let peerBytes = 0;
    const pieces: Payload[] = [];
    const add: Attempt["add"] = (piece, isFromPeer) => {
      pieces.push(piece);
      if (!isFromPeer) return;
      peerBytes += piece.length;
      job.hedge?.cancel();
      request.onProgress?.(pieces);
    };
    const release = () => {
      request.onProgress?.(null);
      releaseAll(pieces);
      this.#freeBytes += chargeBytes;
      queueMicrotask(() => this.dispatch());
    };
    job.attempts.add(aborter);
    load.runningCount++;
    load.runningBytes += chargeBytes;
    load.users.count(request.user ?? "", 1, chargeBytes);
    try {
      await request.read({ signal, onThrottled, add });
      signal.throwIfAborted();
      job.attempts.delete(aborter);
      load.noteSuccess(lengthOfAll(pieces), clock.monotonicMs() - begunMs);
      const isFromPeer = peerBytes === request.lengthBytes;
      this.#end(job).resolve({ pieces, isFromPeer, release });
    } catch (error) {
      release();
      job.attempts.delete(aborter);
      if (job.attempts.size === 0) this.#end(job).reject(error);
    } finally {
      load.runningCount--;
      load.runningBytes -= chargeBytes;
      load.users.count(request.user ?? "", -1, chargeBytes);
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
