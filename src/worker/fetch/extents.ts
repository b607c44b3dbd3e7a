/**
 * Ranges of blocks on their way from an under store to the cache, shared by all readers.
 *
 *     fetching ──▶ caching ──▶ gone
 *         │           └──────▶ idle ──▶ gone     if it is not to be cached, or there is no space
 *         └──▶ gone                              after an error, which all its readers get
 *
 * An idle extent stays in memory until it is read to its end, its memory is needed, or its TTL
 * ends. Invariant: an extent enters the cache only if all its bytes have arrived.
 * @module
 */
import { isRockpoolError, messageOf, RockpoolError } from "../../common/errors.ts";
import { TransientMap } from "../../common/transient_map.ts";
import type { Timer, World } from "../../world/ports.ts";
import type { Pages } from "../store/partial_blocks.ts";
import type { ColdBlock, StoreReads } from "./cold_block.ts";
import {
  type FetchedRange,
  type FetchLimits,
  type RangeRequest,
  RangeScheduler,
} from "./range_scheduler.ts";

const IDLE_TTL_MS = 30_000;

/** Positions are those of a block. */
export type Span = { readonly startBytes: number; readonly endBytes: number };
export type Purpose = "demand" | "readAhead" | "load";

export type Extent = Span & {
  readonly key: string;
  readonly request: RangeRequest;
  readonly fetched: Promise<FetchedRange>;
  /** Resolves when caching has ended, with its error or that of the fetch; else with null. */
  readonly settled: Promise<RockpoolError | null>;
  range: FetchedRange | null;
  /** Waiting readers, and one more until it is settled. */
  users: number;
  /** Whether no later reader needs it. */
  isSpent: boolean;
};

export type ExtentsDeps = Pick<World, "clock" | "timers"> & {
  readonly limits: FetchLimits;
  readonly files: StoreReads;
  readonly cache: (pages: Pages, block: ColdBlock) => Promise<void>;
};

/** Requests that disagree about a block share nothing, so that a wrong one fails alone. */
function keyOf({ id, place, offsetBytes, lengthBytes, isCached }: ColdBlock): string {
  return `${id} ${offsetBytes} ${lengthBytes} ${isCached} ${place.mountId} ${place.ufsPath}`;
}

export class Extents {
  readonly #deps: ExtentsDeps;
  readonly #scheduler: RangeScheduler;
  readonly #byBlock = new TransientMap<string, readonly Extent[]>();
  /** The oldest first. */
  readonly #idle = new Map<Extent, { readonly sinceMs: number; readonly ttl: Timer }>();
  #isStopped = false;

  constructor(deps: ExtentsDeps) {
    this.#deps = deps;
    this.#scheduler = new RangeScheduler(deps.limits, deps, (ageMs) => this.#reclaim(ageMs));
  }

  /** The extents of a block, which never overlap. */
  of(block: ColdBlock): readonly Extent[] {
    return this.#byBlock.get(keyOf(block)) ?? [];
  }

  /** Read-ahead is never queued, so a seek leaves nothing to cancel. */
  admitsReadAhead({ place: { mountId } }: ColdBlock, lengthBytes: number): boolean {
    return this.#scheduler.admits({ mountId, lengthBytes, isDemand: false });
  }

  start(block: ColdBlock, { startBytes, endBytes }: Span, purpose: Purpose): Extent {
    const request: RangeRequest = {
      mountId: block.place.mountId,
      lengthBytes: endBytes - startBytes,
      isDemand: purpose === "demand",
      read: (into, attempt) => this.#deps.files.read(block, into, startBytes, attempt),
    };
    const fetched = this.#scheduler.fetch(request);
    const settled = fetched
      .then((range) => this.#cache(block, extent, range, purpose))
      .catch((error: unknown) => {
        if (isRockpoolError(error)) return error;
        // A driver's unexpected error fails its readers. One of the cache is a bug.
        if (extent.range !== null) throw error;
        return new RockpoolError("INTERNAL", messageOf(error), "", { cause: error });
      })
      .finally(() => this.#leave(extent));
    const key = keyOf(block);
    const isSpent = purpose === "load";
    const extent: Extent = {
      key,
      startBytes,
      endBytes,
      request,
      fetched,
      settled,
      range: null,
      users: 1,
      isSpent,
    };
    this.#byBlock.set(key, [...this.of(block), extent]);
    return extent;
  }

  /** Waits for bytes of an extent. @param take gets them, valid until it returns */
  async read<T>(extent: Extent, span: Span, take: (bytes: Uint8Array) => T): Promise<T> {
    extent.users++;
    this.#wake(extent);
    extent.request.isDemand = true;
    if (extent.range === null) this.#scheduler.dispatch();
    try {
      const { bytes } = await extent.fetched;
      extent.isSpent ||= span.endBytes >= extent.endBytes;
      return take(
        bytes.subarray(span.startBytes - extent.startBytes, span.endBytes - extent.startBytes),
      );
    } finally {
      this.#leave(extent);
    }
  }

  /** Drops the extents of a block that are only in memory. */
  dropIdle(block: ColdBlock): void {
    for (const extent of this.of(block)) if (extent.users === 0) this.#drop(extent);
  }

  /** Resolves when nothing is being written to the cache. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#scheduler.stop();
    for (const extent of this.#idle.keys()) this.#drop(extent);
    await Promise.all([...this.#byBlock.values()].flat().map(({ settled }) => settled));
  }

  async #cache(block: ColdBlock, extent: Extent, range: FetchedRange, purpose: Purpose) {
    extent.range = range;
    const { id: blockId, lengthBytes: blockBytes } = block;
    const { startBytes } = extent;
    const { bytes } = range;
    if (bytes.length < extent.request.lengthBytes) {
      extent.isSpent = true;
      throw new RockpoolError(
        "DATA_LOSS",
        `The source of block ${blockId} has at most ${startBytes + bytes.length} of ${blockBytes} bytes`,
        "Reload the file's metadata: it was changed in the under store",
      );
    }
    if (!block.isCached) return null;
    await this.#deps.cache(
      { blockId, blockBytes, startBytes, bytes, isLoad: purpose === "load" },
      block,
    );
    extent.isSpent = true;
    return null;
  }

  #leave(extent: Extent): void {
    if (--extent.users > 0) return;
    if (extent.isSpent || extent.range === null || this.#isStopped) this.#drop(extent);
    else {
      const { clock, timers } = this.#deps;
      const ttl = timers.after(IDLE_TTL_MS, () => this.#drop(extent));
      this.#idle.set(extent, { sinceMs: clock.monotonicMs(), ttl });
      this.#scheduler.dispatch();
    }
  }

  #wake(extent: Extent): void {
    this.#idle.get(extent)?.ttl.cancel();
    this.#idle.delete(extent);
  }

  #drop(extent: Extent): void {
    this.#wake(extent);
    const others = (this.#byBlock.get(extent.key) ?? []).filter((other) => other !== extent);
    if (others.length > 0) this.#byBlock.set(extent.key, others);
    else this.#byBlock.delete(extent.key);
    extent.range?.release();
  }

  #reclaim(ageMinMs: number): boolean {
    const [oldest] = this.#idle;
    if (oldest === undefined || this.#deps.clock.monotonicMs() - oldest[1].sinceMs < ageMinMs)
      return false;
    this.#drop(oldest[0]);
    return true;
  }
}
