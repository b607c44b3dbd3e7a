/**
 * The one way by which a worker gets stored blocks, from peers and under stores: for readers, ahead
 * of them, and for loads. It requests only pages that are neither cached nor already on their way.
 * @module
 */

import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import { type BlockId, fileIdOfBlock } from "../../base/common/ids.ts";
import { CHUNK_BYTES, PAGE_BYTES, SMALL_FILE_BYTES } from "../../base/common/limits.ts";
import type { World } from "../../base/world/ports.ts";
import { orTimeout } from "../../base/world/waiting.ts";
import { lengthOfAll, type Payload } from "../../data_plane/payload.ts";
import type { OpenUfsBlockOptions } from "../../network/proto/gen/protocol.ts";
import type { DataEvent } from "../api/worker_api.ts";
import type { BlockStore } from "../store/block_store.ts";
import { NO_SPARE_SPACE } from "../store/eviction/extras_first.ts";
import type { Pages } from "../store/partial_blocks.ts";
import type { BlockReads, ColdBlock } from "./cold_block.ts";
import type { Fetched } from "./extents.ts";
import { type Extent, Extents, type LoadPurpose, type Purpose } from "./extents.ts";
import { Hints } from "./hints.ts";
import type { Span } from "./ordered_read.ts";
import type { FetchLimits } from "./range_scheduler.ts";
import { powerOfTwoUpTo, ReadAhead, type Run, windowAfter } from "./read_ahead.ts";

const MiB = 1024 * 1024;
/** Long enough to hide the time to the first byte. */
const RANGE_BYTES_MAX = 8 * MiB;
/** For long runs, if the budget has a window of as many such ranges. */
const LONG_RANGE_BYTES = 16 * MiB;
/** From a slower store, a window of long ranges would keep its readers waiting for too long. */
const LONG_RANGE_MS = 2000;
/** A window is cut into so many ranges, as far as their sizes allow. */
const RANGES_PER_WINDOW = 16;
/** On a fast link to peers, shorter ranges than it carries in this time only cost CPU. */
const PEER_RANGE_MS = 120;
const PEER_RANGE_BYTES_MAX = 32 * MiB;
const RANGES_PER_LOAD = 8;
/** Read-ahead must fit into the part of the cache that is on probation, or it evicts itself. */
const CACHE_SHARE = 0.1;
/** The end of a read waits this long for the leader to learn of a block that it has completed. */
const COMMIT_WAIT_MS = 500;

export type FetcherDeps = Pick<World, "clock" | "timers"> & {
  readonly limits: FetchLimits;
  readonly store: BlockStore;
  readonly sources: BlockReads;
  /** The block into which read-ahead goes on. */
  readonly nextOf: (block: ColdBlock) => ColdBlock | null;
  /** Reports a block that has become whole to the leader. */
  readonly commit: (blockId: BlockId, lengthBytes: number) => Promise<void>;
  readonly onEvent: (event: DataEvent) => void;
};

/** The next bytes that a reader wants. */
export type Demand = Span & {
  /** End of its request, if it will read all of that; else 0. */
  readonly promisedBytes: number;
  /** Start of its request. */
  readonly firstBytes: number;
  /** Its job reads whole files, so the ranges need not begin short. */
  readonly isScan?: boolean;
  /** Its reader will ask again for bytes that cannot be cached. */
  readonly isInPlace?: boolean;
};

/** Ranges begin before `untilBytes` and end by `limitBytes`, which are positions of the file. */
type Plan = {
  readonly untilBytes: number;
  readonly limitBytes: number;
  readonly rangeBytes: number;
  /** A length that a range from the store may have beyond the usual limit. */
  readonly longBytes?: number;
};

const pageStart = (positionBytes: number) => positionBytes - (positionBytes % PAGE_BYTES);
const pageEnd = (positionBytes: number) => pageStart(positionBytes + PAGE_BYTES - 1);

export class Fetcher {
  readonly #deps: FetcherDeps;
  readonly #extents: Extents;
  readonly #readAhead = new ReadAhead();
  readonly #rangeBytesMax: number;
  readonly #peerRangeBytesMax: number;
  readonly #hints: Hints;

  constructor(deps: FetcherDeps) {
    this.#deps = deps;
    this.#extents = new Extents({ ...deps, cache: (...fetched) => this.#cache(...fetched) });
    const start = (block: ColdBlock, startBytes: number) => this.#startRest(block, startBytes);
    this.#hints = new Hints({ ...deps, extents: this.#extents, start });
    this.#peerRangeBytesMax = Math.min(PEER_RANGE_BYTES_MAX, pageEnd(deps.limits.memoryBytes / 16));
    this.#rangeBytesMax = Math.min(RANGE_BYTES_MAX, this.#peerRangeBytesMax);
  }

  /** End of the cached bytes at the start of a span; its start when there are none. */
  cachedEnd({ id, lengthBytes }: ColdBlock, { startBytes, endBytes }: Span): number {
    const { store } = this.#deps;
    if (store.has(id)) return endBytes;
    const pages = store.partial.pagesOf(id, lengthBytes);
    return pages?.endOf("cached", startBytes, endBytes) ?? startBytes;
  }

  /** Fetches the first bytes of a demand. */
  read(block: ColdBlock, demand: Demand): Promise<Fetched> {
    const { startBytes, isScan = false } = demand;
    const position = block.offsetBytes + startBytes;
    const run =
      this.#readAhead.take(fileIdOfBlock(block.id), position) ?? this.#readAhead.begin(position);
    if (position === 0 || demand.promisedBytes === block.lengthBytes) noteSequential(block);
    const planned = this.#extentAt(block, startBytes);
    // Pages that the plan has counted on were evicted, or their range has failed.
    if (planned === undefined) run.plannedBytes = position;
    const extent =
      planned ??
      this.#extents.start(asReadWhole(block, isScan), this.#firstRangeFor(block, demand), "demand");
    // One request for a part of a block, however long, does not show that its reader will go on.
    const isPart = demand.promisedBytes > 0 && demand.promisedBytes < block.lengthBytes;
    const shownBytes = isPart ? block.offsetBytes + demand.firstBytes : position;
    if (extent.range === null) this.#readAhead.noteStall(run, shownBytes - run.startBytes, isPart);
    const served = { ...demand, endBytes: Math.min(demand.endBytes, extent.endBytes) };
    const reading = this.#serve(block, extent, served, demand.isInPlace);
    this.#follow(run, block, served);
    return reading;
  }

  /**
   * The same for a peer, which reads ahead by itself.
   * @param rangeEndBytes end of its request
   * @throws RockpoolError NOT_FOUND if a child had better ask the owner
   */
  readForPeer(block: ColdBlock, span: Span, rangeEndBytes: number): Promise<Fetched> {
    const { startBytes } = span;
    const isForChild = block.relay !== undefined;
    const extent =
      this.#extentAt(block, startBytes) ??
      this.#startForPeer(block, { startBytes, endBytes: rangeEndBytes });
    // Workers are each other's children for different blocks, so their queues could deadlock.
    if (extent === null || (isForChild && extent.progress.state === "queued"))
      throw new RockpoolError("NOT_FOUND", `Block ${block.id} is not being copied to this worker`);
    const served = { startBytes, endBytes: Math.min(span.endBytes, extent.endBytes) };
    return this.#serve(block, extent, served, isForChild);
  }

  /** No range is relayed twice for a child: without space, each would cross the whole chain. */
  #startForPeer(block: ColdBlock, span: Span): Extent | null {
    const range = this.#rangeFor(block, span);
    const { startBytes, endBytes } = range;
    const mayStart =
      block.relay === undefined ||
      (startBytes >= block.relay.requestedBytes &&
        this.#extents.admits(block, endBytes - startBytes, "demand"));
    if (!mayStart) return null;
    const extent = this.#extents.start(block, range, "demand");
    // A relayed range can be longer than one from the store. Its parts are fetched together.
    if (block.relay === undefined) {
      const untilBytes = block.offsetBytes + span.endBytes;
      const rest = { ...this.#readAhead.begin(0), plannedBytes: block.offsetBytes + endBytes };
      this.#prefetch(rest, block, { untilBytes, limitBytes: untilBytes, rangeBytes: Infinity });
    }
    return extent;
  }

  #serve(block: ColdBlock, extent: Extent, span: Span, isAwaited = false) {
    const noteServed = () => this.#deps.store.noteServed(block.id, span.endBytes - span.startBytes);
    if (block.isCached) void extent.settled.then(noteServed);
    return this.#extents.read(extent, span, isAwaited);
  }

  /** Whether a read from this position of a block continues one that has needed the store. */
  follows(id: BlockId, { offsetInFile = 0 }: OpenUfsBlockOptions, startBytes: number): boolean {
    return this.#readAhead.hasRunAt(fileIdOfBlock(id), offsetInFile + startBytes);
  }

  /** The first bytes of a cached span, if they were read ahead and are still in memory. */
  takeUnread(block: ColdBlock, span: Span): readonly Payload[] | null {
    const pieces = this.#extents.takeUnread(block, span);
    if (pieces !== null) this.#deps.store.noteServed(block.id, lengthOfAll(pieces));
    return pieces;
  }

  /**
   * Keeps the read-ahead going while its reader gets cached bytes.
   * @returns whether they were fetched for this reader, and so are no hit
   */
  noteCachedRead(block: ColdBlock, served: Demand): boolean {
    const position = block.offsetBytes + served.startBytes;
    const run = this.#readAhead.take(fileIdOfBlock(block.id), position);
    if (run === null) return false;
    const isFetched = position < run.fetchedBytes;
    this.#follow(run, block, served);
    return isFetched;
  }

  /** Resolves when those bytes of a block that have arrived are cached, or cannot be. */
  async settled(
    block: ColdBlock,
    span: Span = { startBytes: 0, endBytes: Infinity },
  ): Promise<void> {
    const isWanted = ({ range, startBytes, endBytes }: Extent) =>
      range !== null && startBytes < span.endBytes && span.startBytes < endBytes;
    const arrived = this.#extents.of(block).filter(isWanted);
    await Promise.all(arrived.map(({ settled }) => settled));
  }

  /** Fetches the short rest of a block, which a client expects to read; see `Hints`. */
  prefetch(block: ColdBlock, startBytes: number, isLikely: boolean): void {
    this.#hints.add(block, startBytes, isLikely);
  }

  #startRest(block: ColdBlock, startBytes: number): Extent | null {
    if (this.#isBegun(block)) return null;
    return this.#extents.start(
      block,
      this.#gapAt(block, startBytes, block.lengthBytes),
      "readAhead",
    );
  }

  /** Fetches the missing pages of a block. @throws RockpoolError of the store or the cache */
  async load(block: ColdBlock, purpose: LoadPurpose = "load"): Promise<void> {
    if (!block.isCached)
      throw new RockpoolError(
        "INVALID_ARGUMENT",
        `No file has a block ${block.id} of ${block.lengthBytes} B`,
      );
    const { store } = this.#deps;
    await store.recovery.listed;
    // A block that became whole may be gone again, for example because the leader refused it.
    let wasWhole = store.has(block.id);
    const unsubscribe = store.onChange(({ blockId }) => {
      wasWhole ||= blockId === block.id;
    });
    try {
      // The second pass is for pages that were evicted, or that a reader found no spare space for.
      for (let pass = 0; pass < 2; pass++) {
        this.#extents.dropIdle(block);
        await this.#loadOnce(block, purpose);
        if (wasWhole) return;
      }
    } finally {
      unsubscribe();
      if (purpose !== "passive") store.setExtra(block.id, false);
    }
    throw new RockpoolError(
      "RESOURCE_EXHAUSTED",
      `Block ${block.id} was evicted while it was loaded`,
      "Load fewer files at a time, or raise the quota of the tier",
    );
  }

  stop(): Promise<void> {
    return this.#extents.stop();
  }

  async #loadOnce(block: ColdBlock, purpose: LoadPurpose): Promise<void> {
    const running: Extent[] = [];
    const finishOldest = async () => {
      const error = await running.shift()?.settled;
      if (!error || (error === NO_SPARE_SPACE && purpose !== "passive")) return;
      await Promise.all(running.map(({ settled }) => settled));
      throw error;
    };
    for (let at = 0; ;) {
      at = this.cachedEnd(block, { startBytes: at, endBytes: block.lengthBytes });
      if (at >= block.lengthBytes) break;
      const extent =
        this.#extentAt(block, at) ??
        this.#extents.start(block, this.#gapAt(block, at, block.lengthBytes), purpose);
      at = extent.endBytes;
      if (running.push(extent) === RANGES_PER_LOAD) await finishOldest();
    }
    while (running.length > 0) await finishOldest();
    await this.settled(block);
  }

  #extentAt(block: ColdBlock, at: number): Extent | undefined {
    return this.#extents
      .of(block)
      .find(({ startBytes, endBytes }) => startBytes <= at && at < endBytes);
  }

  /**
   * Bytes from the store are served when their range is complete, so the rest of a long chunk is
   * read ahead on other connections. Those from a peer are served as they arrive.
   */
  #firstRangeFor(block: ColdBlock, demand: Demand): Span {
    const { startBytes, endBytes, promisedBytes } = demand;
    const chunkEnd = Math.min(endBytes, startBytes + CHUNK_BYTES);
    const longBytes = Math.max(this.#relayedRangeBytesOf(block), this.#scanBytesOf(block, demand));
    const longEnd = Math.min(promisedBytes, startBytes + longBytes);
    return this.#rangeFor(block, { startBytes, endBytes: Math.max(chunkEnd, longEnd) });
  }

  /** The length of a scan's ranges; 0 for other reads. */
  #scanBytesOf(block: ColdBlock, { isScan }: Demand): number {
    if (isScan !== true) return 0;
    return Math.min(this.#rangeBytesMax, powerOfTwoUpTo(this.#totalWindowOf(block)));
  }

  /** The bytes that all files together may read ahead. */
  #totalWindowOf({ isCached }: ColdBlock): number {
    const { limits, store } = this.#deps;
    const cacheBytes = isCached ? CACHE_SHARE * store.capacityBytes : Infinity;
    return Math.min(limits.memoryBytes / 2, cacheBytes);
  }

  /** A small file is fetched whole, whichever part of it is read. */
  #rangeFor(block: ColdBlock, { startBytes, endBytes }: Span): Span {
    const { lengthBytes, offsetBytes, isCached } = block;
    const isSmall = lengthBytes <= Math.min(SMALL_FILE_BYTES, this.#rangeBytesMax);
    return isCached && isSmall && offsetBytes === 0 && !this.#isBegun(block)
      ? { startBytes: 0, endBytes: lengthBytes }
      : this.#gapAt(block, startBytes, endBytes);
  }

  /** Whether any page of a block is cached or on its way. */
  #isBegun(block: ColdBlock): boolean {
    const { store } = this.#deps;
    return (
      store.has(block.id) ||
      this.#extents.of(block).length > 0 ||
      store.partial.pagesOf(block.id, block.lengthBytes) !== null
    );
  }

  /** The range to request for a position: its page, and further ones that nobody has or fetches. */
  #gapAt(block: ColdBlock, positionBytes: number, wantedBytes: number, longBytes = 0): Span {
    const startBytes = pageStart(positionBytes);
    let endBytes = Math.min(
      pageEnd(wantedBytes),
      block.lengthBytes,
      startBytes + Math.max(this.#rangeBytesMax, longBytes, this.#relayedRangeBytesOf(block)),
    );
    for (const other of this.#extents.of(block))
      if (other.startBytes > startBytes) endBytes = Math.min(endBytes, other.startBytes);
    const pages = this.#deps.store.partial.pagesOf(block.id, block.lengthBytes);
    const missingBytes = pages?.endOf("missing", startBytes + PAGE_BYTES, endBytes) ?? endBytes;
    return { startBytes, endBytes: Math.min(endBytes, missingBytes) };
  }

  /** Only relayed ranges are so long: those that may come from the store must be hedged. */
  #relayedRangeBytesOf(block: ColdBlock): number {
    if (block.relay === undefined) return 0;
    return Math.min(this.#deps.sources.peerBytesIn(block, PEER_RANGE_MS), this.#peerRangeBytesMax);
  }

  /** Moves a run past a read, and tops up its window. */
  #follow(run: Run, block: ColdBlock, served: Demand): void {
    const { nextOf, clock, sources } = this.#deps;
    const { endBytes, promisedBytes } = served;
    const fileId = fileIdOfBlock(block.id);
    this.#readAhead.advance(fileId, run, block.offsetBytes + endBytes);
    const wantedBytes = Math.max(run.windowBytes, promisedBytes - endBytes);
    if (wantedBytes <= 0) return;
    const totalBytes = this.#totalWindowOf(block);
    run.plannedBytes = Math.max(run.plannedBytes, run.nextBytes);
    const longBytesMax = Math.max(
      this.#longRangeBytesOf(run, block, wantedBytes, totalBytes),
      this.#scanBytesOf(block, served),
    );
    const windowBytes = this.#readAhead.shareOf(
      fileId,
      Math.max(wantedBytes, longBytesMax),
      totalBytes,
      clock.monotonicMs(),
    );
    const longBytes = Math.min(longBytesMax, powerOfTwoUpTo(windowBytes));
    // Relayed ranges may exceed the window, since unread extra replicas do not evict each other.
    const promptBytesMax = block.relay === undefined ? windowBytes : wantedBytes;
    const promptBytes = Math.min(sources.peerBytesIn(block, PEER_RANGE_MS), promptBytesMax);
    const plan = {
      longBytes,
      untilBytes: run.nextBytes + windowBytes,
      limitBytes: run.windowBytes > 0 ? Infinity : run.nextBytes + wantedBytes,
      rangeBytes: Math.max(rangeBytesOf(Math.min(wantedBytes, totalBytes)), longBytes, promptBytes),
    };
    const isLongRun = run.nextBytes - run.startBytes >= block.lengthBytes;
    let next: ColdBlock | null = asReadWhole(block, served.isScan === true || isLongRun);
    while (next !== null && this.#prefetch(run, next, plan)) next = nextOf(next);
  }

  /**
   * Short ranges from the store only cost requests when a reader has long kept behind its window,
   * or when other readers use the connections. A range is at most half of its window or run.
   */
  #longRangeBytesOf(run: Run, block: ColdBlock, wantedBytes: number, totalBytes: number): number {
    if (block.relay !== undefined) return 0;
    const lengthBytes = run.windowBytes > 0 ? run.nextBytes - run.startBytes : 0;
    const load = this.#extents.loadOf(block);
    const isLong =
      lengthBytes >= 2 * LONG_RANGE_BYTES &&
      totalBytes >= RANGES_PER_WINDOW * LONG_RANGE_BYTES &&
      load.expectedMs(LONG_RANGE_BYTES) <= LONG_RANGE_MS;
    if (isLong) return LONG_RANGE_BYTES;
    const othersBytes = load.runningBytes - (run.plannedBytes - run.nextBytes);
    const allBytes = Math.max(wantedBytes, windowAfter(lengthBytes)) + Math.max(0, othersBytes);
    const halfBytes = powerOfTwoUpTo(Math.max(wantedBytes, lengthBytes) / 2);
    return Math.min(rangeBytesOf(allBytes), halfBytes, this.#rangeBytesMax);
  }

  /** @returns whether the plan goes on in the next block */
  #prefetch(run: Run, block: ColdBlock, plan: Plan): boolean {
    const { untilBytes, limitBytes, rangeBytes, longBytes } = plan;
    const { offsetBytes, lengthBytes } = block;
    if (run.windowBytes >= RANGE_BYTES_MAX) noteSequential(block);
    while (run.plannedBytes < untilBytes) {
      const at = Math.max(0, run.plannedBytes - offsetBytes);
      if (at >= lengthBytes) return true;
      let end =
        this.#extentAt(block, at)?.endBytes ??
        this.cachedEnd(block, { startBytes: at, endBytes: lengthBytes });
      if (end === at) {
        const gap = this.#gapAt(
          block,
          at,
          Math.min(at + rangeBytes, limitBytes - offsetBytes),
          longBytes,
        );
        if (!this.#extents.admits(block, gap.endBytes - gap.startBytes, "readAhead")) return false;
        end = this.#extents.start(block, gap, "readAhead").endBytes;
        run.fetchedBytes = offsetBytes + end;
      }
      run.plannedBytes = offsetBytes + end;
    }
    return false;
  }

  async #commit({ blockId, blockBytes, isLoad }: Pages): Promise<void> {
    const committed = this.#deps.commit(blockId, blockBytes);
    await (isLoad ? committed : orTimeout(committed, COMMIT_WAIT_MS, this.#deps));
  }

  async #cache(pages: Pages, block: ColdBlock, purpose: Purpose): Promise<void> {
    const { store, onEvent } = this.#deps;
    const [{ blockId }, { fingerprint }] = [pages, block];
    // Not once its first pages are gone, or readers in a small cache would evict each other again.
    const isReadWhole = block.isReadWhole === true && this.#extentAt(block, 0) !== undefined;
    try {
      if (!(await store.cachePages({ isReadWhole, ...pages }))) return;
      // With a length that the store, the leader or a peer has confirmed, a heartbeat will do.
      const isConfirmed = fingerprint !== undefined || pages.isExtra || purpose === "handover";
      if (!isConfirmed) await this.#commit(pages);
      else onEvent({ kind: "blockCached", blockId, lengthBytes: pages.blockBytes });
    } catch (error) {
      if (isRockpoolError(error) && error.status !== "ALREADY_EXISTS" && error !== NO_SPARE_SPACE)
        onEvent({ kind: "blockNotCached", blockId, reason: error.message });
      throw error;
    }
  }
}

const asReadWhole = (block: ColdBlock, isReadWhole: boolean): ColdBlock =>
  isReadWhole ? { ...block, isReadWhole } : block;

function noteSequential({ relay }: ColdBlock): void {
  if (relay !== undefined) relay.isSequential = true;
}

/** Many short ranges for a short window, since each connection is slow. */
function rangeBytesOf(windowBytes: number): number {
  const shareBytes = 2 ** Math.ceil(Math.log2(windowBytes / RANGES_PER_WINDOW));
  return Math.max(Math.min(windowBytes, MiB), shareBytes, PAGE_BYTES);
}
