/**
 * Ranges of blocks on their way to the cache, shared by all readers. Bytes from a peer can be read
 * as they arrive.
 *
 *     fetching ──▶ caching ──▶ gone
 *         │           └──────▶ idle ──▶ gone     if it is not to be cached, or there is no space
 *         └──▶ gone                              after an error, which all its readers get
 *
 * An idle extent stays in memory until it is read to its end, its memory is needed, or its TTL
 * ends. Invariant: an extent enters the cache only if all its bytes have arrived.
 * @module
 */
import { isRockpoolError, messageOf, RockpoolError } from "../../base/common/errors.ts";
import { CHUNK_BYTES } from "../../base/common/limits.ts";
import { TransientMap } from "../../base/common/transient_map.ts";
import type { Timer, World } from "../../base/world/ports.ts";
import { Latch } from "../../base/world/waiting.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import { lengthOfAll, type Payload, releaseAll, sliceAll } from "../../data_plane/payload.ts";
import type { Pages } from "../store/partial_blocks.ts";
import type { BlockReads, ColdBlock } from "./cold_block.ts";
import type { Span } from "./ordered_read.ts";
import {
  type FetchedRange,
  type FetchLimits,
  type RangeCost,
  type RangeRequest,
  RangeScheduler,
} from "./range_scheduler.ts";
import type { StoreLoad } from "./store_load.ts";
import { UnreadRanges } from "./unread_ranges.ts";

const IDLE_TTL_MS = 30_000;
const PIECE_BYTES_MIN = 512 * 1024;

/** Whole blocks are fetched on request, from a former owner, or after a client's remote read. */
export type LoadPurpose = "load" | "handover" | "passive";
export type Purpose = "demand" | "readAhead" | LoadPurpose;
/** The reader releases the pieces. There are none at the end of the file. */
export type Fetched = { readonly pieces: readonly Payload[]; readonly isFromPeer: boolean };

type Progress = {
  state: "queued" | "running" | "ended";
  /** The first bytes, while a peer sends them. */
  pieces: readonly Payload[] | null;
  readonly changed: Latch;
};

export type Extent = Span & {
  readonly key: string;
  readonly request: RangeRequest;
  readonly fetched: Promise<FetchedRange>;
  /** Resolves when caching has ended, with its error or that of the fetch; else with null. */
  readonly settled: Promise<RockpoolError | null>;
  readonly progress: Progress;
  range: FetchedRange | null;
  /** Waiting readers, and one more until it is settled. */
  users: number;
  /** Whether no later reader needs it. */
  isSpent: boolean;
  /** Whether a reader has come to its end. */
  isRead?: boolean;
  /** Whether it was cached before its reader came to its end. */
  isUnread?: boolean;
};

export type ExtentsDeps = Pick<World, "clock" | "timers"> & {
  readonly limits: FetchLimits;
  readonly sources: BlockReads;
  readonly cache: (pages: Pages, block: ColdBlock, purpose: Purpose) => Promise<void>;
};

/** Requests that disagree about a block share nothing, so that a wrong one fails alone. */
function keyOf(block: ColdBlock): string {
  const { id, place, offsetBytes, lengthBytes, isCached, relay, isPeerOnly } = block;
  const sources = `${relay?.serial ?? isPeerOnly === true} ${place.mountId} ${place.ufsPath}`;
  return `${id} ${offsetBytes} ${lengthBytes} ${isCached && !block.isPassedOn} ${sources}`;
}

function costOf(block: ColdBlock, lengthBytes: number, isDemand: boolean): RangeCost {
  const isRelayed = block.relay !== undefined || block.isPeerOnly === true;
  return { mountId: block.place.mountId, user: block.user, isRelayed, lengthBytes, isDemand };
}

/** Takes over the references. A copy costs less than a message for each of many short pieces. */
function coalesced(pieces: readonly Payload[]): readonly Payload[] {
  if (pieces.length <= 1 || lengthOfAll(pieces) / pieces.length >= PIECE_BYTES_MIN) return pieces;
  const joined = dataPlane().pool.join(pieces);
  releaseAll(pieces);
  return [joined];
}

export class Extents {
  readonly #unread: UnreadRanges;
  readonly #deps: ExtentsDeps;
  readonly #scheduler: RangeScheduler;
  readonly #byBlock = new TransientMap<string, readonly Extent[]>();
  /** The oldest first. */
  readonly #idle = new Map<Extent, { readonly sinceMs: number; readonly ttl: Timer }>();
  #isStopped = false;

  constructor(deps: ExtentsDeps) {
    this.#deps = deps;
    this.#unread = new UnreadRanges(deps.timers);
    this.#scheduler = new RangeScheduler(deps.limits, deps, (ageMs) => this.#reclaim(ageMs));
  }

  /** The extents of a block, which never overlap. */
  of(block: ColdBlock): readonly Extent[] {
    return this.#byBlock.get(keyOf(block)) ?? [];
  }

  /** Whether a range would start at once. Read-ahead is never queued: a seek cancels nothing. */
  admits(block: ColdBlock, lengthBytes: number, purpose: Purpose): boolean {
    return this.#scheduler.admits(costOf(block, lengthBytes, purpose === "demand"));
  }

  /** The load of all ranges from a block's kind of source. */
  loadOf(block: ColdBlock): Readonly<StoreLoad> {
    return this.#scheduler.loadOf(costOf(block, 0, false));
  }

  start(block: ColdBlock, span: Span, purpose: Purpose): Extent {
    const { startBytes, endBytes } = span;
    const { request, fetched, progress } = this.#fetch(block, span, purpose === "demand");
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
    const isSpent = purpose !== "demand" && purpose !== "readAhead";
    const extent: Extent = {
      key,
      startBytes,
      endBytes,
      request,
      fetched,
      settled,
      progress,
      range: null,
      users: 1,
      isSpent,
    };
    this.#byBlock.set(key, [...this.of(block), extent]);
    return extent;
  }

  #fetch(block: ColdBlock, { startBytes, endBytes }: Span, isDemand: boolean) {
    const { relay } = block;
    if (relay !== undefined) relay.requestedBytes = Math.max(relay.requestedBytes, endBytes);
    const progress: Progress = { state: "queued", pieces: null, changed: new Latch() };
    const request: RangeRequest = {
      read: (attempt) => {
        progress.state = "running";
        return this.#deps.sources.read(block, { startBytes, endBytes }, attempt);
      },
      onProgress: (pieces) => {
        progress.pieces = pieces;
        progress.changed.open();
      },
      ...costOf(block, endBytes - startBytes, isDemand),
    };
    const fetched = this.#scheduler.fetch(request);
    const end = () => {
      progress.state = "ended";
      progress.changed.open();
    };
    fetched.then(end, end);
    return { request, fetched, progress };
  }

  /** Waits for bytes of an extent. @param isAwaited whether another reader will want them, too */
  async read(extent: Extent, span: Span, isAwaited = false): Promise<Fetched> {
    extent.users++;
    this.#wake(extent);
    extent.request.isDemand = true;
    if (extent.range === null) this.#scheduler.dispatch();
    const { progress, startBytes } = extent;
    const [from, to] = [span.startBytes - startBytes, span.endBytes - startBytes];
    try {
      while (progress.state !== "ended" && lengthOfAll(progress.pieces ?? []) < to) {
        progress.changed.close();
        await progress.changed.wait();
      }
      const early = progress.state === "ended" ? null : progress.pieces;
      const range = early === null ? await extent.fetched : { pieces: early, isFromPeer: true };
      extent.isRead ||= span.endBytes >= extent.endBytes;
      extent.isSpent ||= !isAwaited && span.endBytes >= extent.endBytes;
      return { pieces: coalesced(sliceAll(range.pieces, from, to)), isFromPeer: range.isFromPeer };
    } finally {
      this.#leave(extent);
    }
  }

  /** See `UnreadRanges.take`. */
  takeUnread(block: ColdBlock, span: Span): readonly Payload[] | null {
    return this.#unread.take(keyOf(block), span);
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
    while (this.#unread.dropNewest());
    await Promise.all([...this.#byBlock.values()].flat().map(({ settled }) => settled));
  }

  async #cache(block: ColdBlock, extent: Extent, range: FetchedRange, purpose: Purpose) {
    extent.range = range;
    const { id: blockId, lengthBytes: blockBytes } = block;
    const { startBytes } = extent;
    const { pieces } = range;
    const lengthBytes = lengthOfAll(pieces);
    if (lengthBytes < extent.request.lengthBytes) {
      extent.isSpent = true;
      throw new RockpoolError(
        "DATA_LOSS",
        `The source of block ${blockId} has at most ${startBytes + lengthBytes} of ${blockBytes} bytes`,
        "Reload the file's metadata: it was changed in the under store",
      );
    }
    // A former owner offers only blocks that the under store has.
    const isVouched = !range.isFromPeer || purpose === "handover";
    if (!isVouched) await this.#deps.sources.requireStored(block);
    if (!block.isCached || (range.isFromPeer && block.isPassedOn)) return null;
    const isLoad = purpose === "load";
    const isExtra = !isVouched && !isLoad;
    await this.#deps.cache(
      { blockId, blockBytes, startBytes, pieces, isLoad, isExtra },
      block,
      purpose,
    );
    // Small files are read ahead long before their readers come.
    const isLong = purpose === "readAhead" && lengthBytes > CHUNK_BYTES && !range.isFromPeer;
    extent.isUnread = isLong && extent.isRead !== true;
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
    const { range, isUnread = false } = extent;
    const { pool } = dataPlane();
    const isKept = isUnread && !this.#isStopped && pool.hasSpare(pool.capacityBytes / 2);
    if (range === null || !isKept) range?.release();
    else {
      this.#unread.keep(extent.key, extent, range);
      queueMicrotask(() => this.#scheduler.dispatch()); // its memory can now be reclaimed
    }
  }

  #reclaim(ageMinMs: number): boolean {
    if (this.#unread.dropNewest()) return true;
    const [oldest] = this.#idle;
    if (oldest === undefined || this.#deps.clock.monotonicMs() - oldest[1].sinceMs < ageMinMs)
      return false;
    this.#drop(oldest[0]);
    return true;
  }
}
