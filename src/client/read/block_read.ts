/**
 * Reads a range of a block, from one worker after another if necessary.
 *
 * A stored block is read through the worker of this host, which keeps an extra replica.
 *
 * A worker sends chunks ahead, up to the window of its connection, so a slow reader is not flooded.
 * If a worker fails, stalls or ends early, the next one continues at the same byte.
 *
 * Reads are hedged. When a worker goes silent or is ejected, the next source is asked, too: another
 * replica, or the under store through another worker. When it is only slow, another replica is
 * asked, once, and the under store is spared. The first to deliver goes on.
 * @module
 */

import { isRockpoolError, RockpoolError, type StatusName } from "../../base/common/errors.ts";
import { type BlockId, fileIdOfBlock } from "../../base/common/ids.ts";
import { invariant } from "../../base/common/invariant.ts";
import { PAGE_BYTES, READ_WINDOW_BYTES } from "../../base/common/limits.ts";
import { mark } from "../../base/common/marks.ts";
import { orNull } from "../../base/common/or_null.ts";
import { byOwnership } from "../../base/common/placement.ts";
import { isBlockStored } from "../../base/common/revisions.ts";
import { isDamagedInStore } from "../../base/common/store_damage.ts";
import { sleep, throwIfAborted } from "../../base/world/waiting.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import type { OpenUfsBlockOptionsInit, StoredVersion } from "../../network/proto/gen/protocol.ts";
import { Routing } from "../../network/proto/gen/rockpool_internal.ts";
import { BlockChunks } from "../../network/rpc/block_chunks.ts";
import { readBlockCall } from "../../network/rpc/read_messages.ts";
import { CHECK_MS } from "../../network/rpc/worker_liveness.ts";
import type { ClientContext } from "../context.ts";
import type { BlockLocation, FileStatus, ReadType } from "../file_status.ts";
import type { Signal } from "../ports.ts";
import {
  addressKey,
  isLocal,
  localRelay,
  type ReadSource,
  readSources,
  type WorkerView,
} from "../workers/block_policy.ts";
import type { Chunks } from "./buffered_chunks.ts";
import { HedgedRead } from "./hedged_read.ts";
import { LocalChunks } from "./local_chunks.ts";

const CHUNK_BYTES = 1024 * 1024;
/**
 * Chunks that were sent to a paused reader stay in the connection's window. This many streams
 * cannot fill it; further ones request one chunk at a time.
 */
const SENDING_AHEAD_MAX = 24;
/** Blocks that are opened ahead leave the other windows to blocks that are being read. */
const STARTING_EARLY_SHARE = 2 / 3;
/** Shorter ranges of local blocks come faster by one stream than by two steps. */
const LOCAL_BYTES_MIN = 1024 * 1024;
/** For shorter ranges of uncached blocks, the wait for the cache costs more than a stream. */
const IN_PLACE_BYTES_MIN = 16 * 1024 * 1024;
/** Pauses between two rounds over all workers. The pause doubles up to the maximum. */
const ROUND_PAUSE_MIN_MS = 50;
const ROUND_PAUSE_MAX_MS = 2000;
/**
 * How long to search for a block whose last known copy is damaged or gone. The masters may soon
 * learn of another copy.
 */
const GONE_MS = 700;
/**
 * How long to search when no worker is missing and no copy is known. After a restart of the masters
 * the last worker registers within this time.
 */
const NOWHERE_MS = 2500;
/** Time without a chunk after which a worker that answers pings counts as slow. */
const SLOW_MS = 1500;
/** Errors that every worker would return. */
const FINAL: ReadonlySet<StatusName> = new Set([
  "INVALID_ARGUMENT",
  "PERMISSION_DENIED",
  "OUT_OF_RANGE",
]);

export type BlockRange = {
  readonly id: bigint;
  /** Length of the whole block. */
  readonly blockLengthBytes: number;
  /** Offset in the block. */
  readonly startBytes: number;
  readonly lengthBytes: number;
};

type Source = ReadSource & {
  readonly routing?: Routing;
  readonly sourceId?: bigint | undefined;
  readonly isOwner?: boolean;
};
type OpenedSource = Source & { readonly isFromDisk: boolean };

const keyOf = ({ address }: ReadSource) => addressKey(address);
const isRelay = ({ routing, isHolder }: Source) => routing === Routing.COPY && !isHolder;

/** The streams that may send ahead. A small memory budget allows fewer. */
function windowCount(): number {
  const fitCount = Math.floor(dataPlane().pool.shareOf("readAhead") / READ_WINDOW_BYTES);
  return Math.max(1, Math.min(SENDING_AHEAD_MAX, fitCount));
}

export type BlockReadOptions = {
  readonly readType: ReadType;
  readonly signal: Signal;
  /** Whether the reader may stop taking chunks for any time. */
  readonly mayPause: boolean;
  readonly isScan?: boolean | undefined;
  /** Whether the reader has no byte of the file yet. */
  readonly isFirst?: boolean;
};

/**
 * The data that a worker needs to fetch the block from the under store; undefined when the file is
 * not there.
 */
export function ufsOptions(
  file: FileStatus,
  range: Pick<BlockRange, "id" | "blockLengthBytes">,
  readType: ReadType,
  user: string,
): OpenUfsBlockOptionsInit | undefined {
  if (!file.isPersisted && !isBlockStored(range.id, file.storedRevision)) return undefined;
  const index = file.blocks.findIndex((block) => block.id === range.id);
  const isWholeVersion = file.isLeased === true && file.revision === 0 && file.blocks.length === 1;
  return {
    ufsPath: file.ufsPath,
    offsetInFile: index * file.blockSizeBytes,
    blockSize: range.blockLengthBytes,
    maxUfsReadConcurrency: 2_147_483_647,
    mountId: file.mountId,
    noCache: readType === "NO_CACHE",
    user,
    ...(isWholeVersion && { fingerprint: file.ufsFingerprint, grant: file.grant }),
  };
}

/**
 * Saves the worker a call to the leader. Only the leader knows where edited or linked bytes are.
 * Later reads go without it: the leader may have seen a change that has left the ETag alone.
 */
export function storedVersionOf(file: FileStatus, blockId: bigint): StoredVersion | undefined {
  const { ufsFingerprint: fingerprint, lengthBytes, blockSizeBytes: blockBytes } = file;
  const isOriginal = file.revision === 0 && fileIdOfBlock(blockId as BlockId) === file.id;
  if (!file.isPersisted || !isOriginal || fingerprint === "") return undefined;
  return { fingerprint, lengthBytes, blockBytes };
}

/** Reads one range of one block, from one worker after another. Iterate `read` once. */
export class BlockReader {
  readonly #context: ClientContext;
  readonly #file: FileStatus;
  readonly #range: BlockRange;
  readonly #options: BlockReadOptions;
  readonly #readType: ReadType;
  readonly #signal: Signal;
  readonly #failed = new Set<string>();
  #ufs: OpenUfsBlockOptionsInit | undefined;
  #lastFailure: RockpoolError | null = null;
  /** True when a worker that may have the block failed for a temporary reason. */
  #hasHope = false;
  /** True once the masters have said that a worker for the block is expected back. */
  #isRestarting = false;
  #isWorkerMissing: boolean | null = null;
  /** False after the file of a local block could not be read. */
  #canReadHere = true;
  /** True once a chunk has not matched its checksums. Workers then verify their pages, too. */
  #suspectsDamage = false;
  #doneBytes = 0;
  #progressMs = 0;
  /** The chunks that have come through a connection, and the time for which they were awaited. */
  readonly #received = { bytes: 0, waitedMs: 0 };
  #hasHedgedSlow = false;
  #known: readonly Source[] = [];
  /** False while `#known` is that of the file's status, which leaves out silent holders. */
  #isRefreshed = false;
  #lookAgainMs = 0;

  constructor(
    context: ClientContext,
    file: FileStatus,
    range: BlockRange,
    options: BlockReadOptions,
  ) {
    this.#context = context;
    this.#file = file;
    this.#range = range;
    this.#options = options;
    this.#readType = options.readType;
    this.#signal = options.signal;
    const ufs = ufsOptions(file, range, options.readType, context.user);
    const lacksVersion = options.isFirst === true && ufs?.fingerprint === undefined;
    const version = lacksVersion ? storedVersionOf(file, range.id) : undefined;
    this.#ufs = ufs && version ? { ...ufs, version } : ufs;
  }

  get lengthBytes(): number {
    return this.#range.lengthBytes;
  }

  /** Not if the block is on this host, or on the only worker, which reads ahead by itself. */
  get gainsByStartingEarly(): boolean {
    const { workers, here } = this.#context;
    return !workers.isSingle && !this.#locations.some(({ address }) => isLocal(address, here));
  }

  /**
   * Whether its block should be received while those before it are read: a data thread has no
   * stream yet, and the block comes through one.
   */
  get gainsByOwnThread(): boolean {
    const { sendingAhead, here, localBlocks } = this.#context;
    const isOnDisk = this.#locations.some(({ address }) => isLocal(address, here));
    return sendingAhead.size < dataPlane().threadCountMax && !(isOnDisk && localBlocks);
  }

  /** Takes a window for a `read` that begins now, and then pauses. False if they are scarce. */
  reserveWindow(): boolean {
    const { sendingAhead } = this.#context;
    if (sendingAhead.size < STARTING_EARLY_SHARE * windowCount()) sendingAhead.add(this);
    return sendingAhead.has(this);
  }

  get #locations(): readonly BlockLocation[] {
    return this.#file.blocks.find(({ id }) => id === this.#range.id)?.locations ?? [];
  }

  /** The consumer releases each chunk. */
  async *read(): Chunks {
    let pauseMs = ROUND_PAUSE_MIN_MS;
    this.#progressMs = performance.now();
    this.#context.onTransfer?.();
    try {
      this.#known = await this.#sources(false);
      while (!this.#isDone) {
        const doneBefore = this.#doneBytes;
        yield* this.#round();
        if (this.#isDone) return;
        if (this.#doneBytes > doneBefore) pauseMs = ROUND_PAUSE_MIN_MS;
        await this.#beforeNextRound(this.#known.length, pauseMs);
        pauseMs = Math.min(pauseMs * 2, ROUND_PAUSE_MAX_MS);
        this.#failed.clear();
        await this.#refresh().catch(async (error: unknown) => {
          throw isRockpoolError(error, "NOT_FOUND") ? await this.#explained(error) : error;
        });
      }
    } finally {
      this.#context.sendingAhead.delete(this);
      this.#context.chunkSize.noteRead(this.#received.bytes, this.#received.waitedMs);
    }
  }

  #isAvoided(source: ReadSource): boolean {
    return this.#context.workers.ejections.avoids(keyOf(source), source.isHolder, source.isLocal);
  }

  #promising(sources: readonly Source[]): Source[] {
    return this.#context.liveness.responsive(sources).filter((one) => !this.#isAvoided(one));
  }

  /** Called while a stream waits. @returns whether it is unlikely to deliver soon */
  #isStalled(source: Source): boolean {
    const { liveness, workers } = this.#context;
    workers.ejections.noteWait(keyOf(source));
    return liveness.check(source.address) || this.#isAvoided(source);
  }

  get #isDone(): boolean {
    return this.#doneBytes >= this.#range.lengthBytes;
  }

  /** Reads until the range is complete, or every source has failed. */
  async *#round(): Chunks {
    const streams = new HedgedRead<OpenedSource>(this.#signal);
    try {
      while (!this.#isDone || !streams.isEmpty) {
        throwIfAborted(this.#signal);
        if (streams.isEmpty && !this.#open(streams, this.#known)) return;
        const event = await streams.next(CHECK_MS);
        if (event === null) this.#hedge(streams);
        else if (event.kind === "failed") this.#leave(event.source, event.error, streams.sources);
        else if (event.kind === "chunk") {
          this.#noteChunk(event.source, event.chunk.length);
          yield event.chunk;
          this.#progressMs = performance.now();
        }
      }
    } finally {
      streams.close();
    }
  }

  #noteChunk({ isFromDisk }: OpenedSource, lengthBytes: number): void {
    this.#doneBytes += lengthBytes;
    invariant(this.#doneBytes <= this.#range.lengthBytes, "hedged streams deliver each byte once");
    if (isFromDisk) return;
    this.#received.bytes += lengthBytes;
    this.#received.waitedMs += performance.now() - this.#progressMs;
  }

  /** Opens a stream from the best unused source. @returns false when there is none */
  #open(streams: HedgedRead<OpenedSource>, sources: readonly Source[]): boolean {
    const used = new Set([...this.#failed, ...streams.sources.map(keyOf)]);
    const unused = sources.filter((one) => !used.has(keyOf(one)));
    const source = this.#promising(unused)[0] ?? unused[0];
    if (source === undefined) return false;
    const { startBytes, lengthBytes } = this.#range;
    const restBytes = lengthBytes - this.#doneBytes;
    const isFromDisk = this.#isReadHere(source, restBytes);
    const takesRest = isFromDisk || restBytes <= CHUNK_BYTES || this.#maySendAhead();
    const request = this.#request(
      source,
      startBytes + this.#doneBytes,
      takesRest ? restBytes : CHUNK_BYTES,
    );
    const { address } = source;
    const chunks = isFromDisk
      ? new LocalChunks(this.#context, address, request, source.isHolder)
      : new BlockChunks(
          this.#context.workerPort.bidi(address, readBlockCall, null),
          request,
          keyOf(source),
        );
    streams.add({ isFromDisk, ...source }, chunks);
    return true;
  }

  #maySendAhead(): boolean {
    const { sendingAhead } = this.#context;
    if (!this.#options.mayPause) return true;
    if (sendingAhead.size < windowCount()) sendingAhead.add(this);
    return sendingAhead.has(this);
  }

  /** Opens one more stream if the open ones are unlikely to deliver soon. */
  #hedge(streams: HedgedRead<OpenedSource>): void {
    throwIfAborted(this.#signal);
    const isSlow = performance.now() - this.#progressMs > SLOW_MS;
    if (isSlow) this.#context.chunkSize.noteStall();
    const { streamStallMs } = this.#context.timeouts;
    for (const source of streams.cancelStalled(streamStallMs)) {
      const message = `Reading from worker ${keyOf(source)} took over ${streamStallMs} ms`;
      this.#leave(source, new RockpoolError("DEADLINE_EXCEEDED", message), streams.sources);
    }
    if (streams.isEmpty) return;
    const areStalled = streams.sources.every((source) => this.#isStalled(source));
    if (this.#isDone) {
      if (areStalled) streams.close();
    } else if (areStalled) {
      if (!this.#open(streams, this.#known)) void this.#lookForMore();
    } else if (!this.#hasHedgedSlow && isSlow) {
      // A relay shares this host's link, and chooses among the peers by itself.
      if (streams.sources.some(isRelay)) return;
      const holders = this.#known.filter((one) => one.isHolder && !this.#isAvoided(one));
      this.#hasHedgedSlow = this.#open(streams, holders);
    }
  }

  /** Renews the sources while only silent ones are left. Their streams go on meanwhile. */
  async #lookForMore(): Promise<void> {
    if (performance.now() < this.#lookAgainMs) return;
    this.#lookAgainMs = Number.POSITIVE_INFINITY;
    try {
      await this.#isPersistedByNow();
      await this.#refresh();
      // Not the silent ones, or two of them would keep this round going for ever.
      for (const source of this.#context.liveness.responsive(this.#known))
        this.#failed.delete(keyOf(source));
    } catch {
      // The next round asks again, and reports the error.
    }
    this.#lookAgainMs = performance.now() + SLOW_MS;
  }

  async #refresh(): Promise<void> {
    this.#known = await this.#sources(true);
    this.#isRefreshed = true;
  }

  /** Pauses after all sources have failed. @throws RockpoolError when the search is over */
  async #beforeNextRound(sourceCount: number, pauseMs: number): Promise<void> {
    if (await this.#isPersistedByNow()) {
      this.#progressMs = performance.now();
      return;
    }
    const leftMs = this.#progressMs + (await this.#timeoutMs(sourceCount)) - performance.now();
    const mayBeHidden = this.#isLost && !this.#isRefreshed;
    if (leftMs < 0 && !mayBeHidden) throw await this.#explained(this.#unreadable());
    if (this.#hasHope) this.#context.onRetry?.(this.#lastFailure, Date.now() + leftMs);
    await sleep(pauseMs, { signal: this.#signal });
  }

  /** Whether to read past the worker: on its host, if the range is worth the extra request. */
  #isReadHere({ isHolder, isLocal, isOwner }: Source, lengthBytes: number): boolean {
    if (!isLocal || !this.#canReadHere || this.#context.localBlocks === undefined) return false;
    if (isHolder) return lengthBytes >= LOCAL_BYTES_MIN;
    const isAligned = (this.#range.startBytes + this.#doneBytes) % PAGE_BYTES === 0;
    // Only an owner is sure to cache what it fetches.
    return isOwner === true && isAligned && lengthBytes >= IN_PLACE_BYTES_MIN;
  }

  #request({ routing, sourceId }: Source, offset: number, length: number) {
    return {
      blockId: this.#range.id,
      offset,
      length,
      promote: this.#readType === "CACHE_PROMOTE",
      chunkSize: this.#context.chunkSize.isLong ? dataPlane().pool.streamChunkBytes : CHUNK_BYTES,
      openUfsBlockOptions: this.#ufs,
      routing,
      sourceId,
      suspectsDamage: this.#suspectsDamage,
      isScan: this.#options.isScan,
    };
  }

  async #sources(isRefresh: boolean): Promise<readonly Source[]> {
    const { master, workers, here, random } = this.#context;
    const { id } = this.#range;
    if (isRefresh) workers.invalidate();
    const now = isRefresh ? await master.blockInfo(id, this.#signal) : null;
    const locations = now?.locations ?? this.#locations;
    this.#isRestarting ||= now?.isRestarting === true;
    this.#hasHope ||= this.#isRestarting;
    const isInUfs = this.#ufs !== undefined;
    const all = isInUfs ? await workers.owners(this.#signal) : [];
    const found = readSources(
      { id, holders: locations.map((location) => location.address) },
      { workers: all, here, isInUfs, random },
    );
    const sources = found.toSorted(
      (a, b) => Number(this.#isAvoided(a)) - Number(this.#isAvoided(b)),
    );
    const needsNoPeer = all.length === 1 && locations.length > 0;
    const isRouted = isInUfs && !needsNoPeer && !isRefresh && this.#lastFailure === null;
    return isRouted && this.#readType !== "NO_CACHE"
      ? this.#routed(sources, all, locations)
      : sources;
  }

  /**
   * The first source gets missing bytes from its peers. The others are asked after a failure, so
   * they do not try the same peers again.
   */
  async #routed(
    sources: readonly Source[],
    workers: readonly WorkerView[],
    locations: readonly BlockLocation[],
  ): Promise<readonly Source[]> {
    const { here, cachesPassively } = this.#context;
    const { id } = this.#range;
    const [best] = sources;
    if (best === undefined) return sources;
    const address = localRelay({ id, best }, await this.#context.workers.list(this.#signal), here);
    const [owner] = byOwnership(id, workers);
    const isOwner =
      best.isLocal && owner !== undefined && addressKey(owner.address) === keyOf(best);
    if (address === null || !(await cachesPassively(this.#file.path, this.#signal)))
      return sources.with(0, { routing: Routing.FORWARD, isOwner, ...best });
    const isAtOwner = locations.some(({ workerId }) => workerId === owner?.id);
    const holder = isAtOwner ? undefined : locations.find((one) => !isLocal(one.address, here));
    const local = best.isLocal ? best : { address, isHolder: false, isLocal: true };
    const others = sources.filter((one) => keyOf(one) !== addressKey(address));
    return [{ routing: Routing.COPY, sourceId: holder?.workerId, isOwner, ...local }, ...others];
  }

  /** @param open the sources whose streams go on */
  #leave(source: OpenedSource, error: unknown, open: readonly ReadSource[]): void {
    throwIfAborted(this.#signal);
    if (source.isFromDisk) {
      // The worker itself reads the file now. It sees what is wrong, and takes a damaged block out
      // of service.
      this.#canReadHere = false;
      return;
    }
    if (!(error instanceof RockpoolError)) throw error;
    if (error.reason === "CHECKSUM_MISMATCH" && !this.#suspectsDamage) {
      mark("read.retriedAfterMismatch");
      this.#suspectsDamage = true;
      return;
    }
    // A cached copy may still come, whatever has become of the file in the under store.
    const left = isRelay(source) ? this.#known : open;
    if (FINAL.has(error.status) && !left.some(({ isHolder }) => isHolder)) throw error;
    this.#lastFailure = error;
    if (error.status !== "DATA_LOSS" && error.status !== "NOT_FOUND") this.#hasHope = true;
    this.#failed.add(addressKey(source.address));
  }

  /**
   * True when only workers' disks had these bytes, and all of those workers report them as gone.
   */
  get #isLost(): boolean {
    return (
      this.#ufs === undefined &&
      !this.#hasHope &&
      (this.#lastFailure !== null ||
        this.#file.persistence === "LOST" ||
        this.#isWorkerMissing === false)
    );
  }

  /** True when the workers report that the file is no longer in the under store. */
  get #isGoneFromUfs(): boolean {
    return (
      this.#ufs !== undefined && !this.#hasHope && isRockpoolError(this.#lastFailure, "NOT_FOUND")
    );
  }

  /** How long to search when no worker is left to ask. */
  async #timeoutMs(sourceCount: number): Promise<number> {
    const { workerSearchMs, workerAbsenceMs } = this.#context.timeouts;
    const normalMs = sourceCount === 0 && !this.#isRestarting ? workerAbsenceMs : workerSearchMs;
    if (isDamagedInStore(this.#lastFailure) && !this.#hasHope) return 0;
    if (this.#isGoneFromUfs) return Math.min(normalMs, GONE_MS);
    if (this.#isLost) return Math.min(normalMs, this.#lastFailure === null ? NOWHERE_MS : GONE_MS);
    if (this.#ufs !== undefined || this.#hasHope || sourceCount > 0) return normalMs;
    this.#isWorkerMissing ??= await this.#findMissing();
    return this.#isLost ? Math.min(normalMs, NOWHERE_MS) : normalMs;
  }

  /** True when a worker that may have the block is missing, as far as the masters know. */
  async #findMissing(): Promise<boolean> {
    try {
      const workers = await this.#context.master.workerReport(this.#signal);
      return workers.length === 0 || workers.some(({ isLive }) => !isLive);
    } catch (error) {
      throwIfAborted(this.#signal);
      if (!(error instanceof RockpoolError)) throw error;
      return true;
    }
  }

  /**
   * True when the file was persisted after it was opened. Its blocks may have been evicted since.
   */
  async #isPersistedByNow(): Promise<boolean> {
    if (this.#ufs !== undefined) return false;
    const { master } = this.#context;
    const { path: before, id } = this.#file;
    try {
      // Others may have moved it. The masters tell that only to users who may list its directory.
      const path = await master.pathOf(id, this.#signal).catch(() => before);
      const now = await master.getStatus(path, { loadMetadata: "NEVER" }, this.#signal);
      const opened = { ...now, blocks: this.#file.blocks };
      if (now.id === id)
        this.#ufs = ufsOptions(opened, this.#range, this.#readType, this.#context.user);
    } catch (error) {
      throwIfAborted(this.#signal);
      if (!(error instanceof RockpoolError)) throw error;
    }
    return this.#ufs !== undefined;
  }

  /** The bytes of a file that only workers had go with it when others change or remove it. */
  async #explained(failure: RockpoolError): Promise<RockpoolError> {
    const { master } = this.#context;
    const { path, id, revision } = this.#file;
    const isDropped = failure.status === "NOT_FOUND";
    if (this.#ufs !== undefined && !isDropped) return failure;
    try {
      const nowAt = (await orNull(master.pathOf(id, this.#signal))) ?? path;
      const now = await orNull(master.getStatus(nowAt, { loadMetadata: "NEVER" }, this.#signal));
      const isChanged =
        now?.id === id ? isDropped && now.revision !== revision : now !== null || !this.#ufs;
      if (!isChanged) return failure;
      return new RockpoolError(
        now === null ? "NOT_FOUND" : "OUT_OF_RANGE",
        `${path} was changed or removed since it was opened`,
        "Open the file again to read what is there now",
        { cause: failure },
      );
    } catch (error) {
      throwIfAborted(this.#signal);
      if (!(error instanceof RockpoolError)) throw error;
      return failure;
    }
  }

  #unreadable(): RockpoolError {
    const { path } = this.#file;
    const cause = this.#lastFailure;
    if (cause !== null && isDamagedInStore(cause)) return cause;
    const what = `Block ${this.#range.id} of ${path}`;
    const why = cause === null ? "no worker has it" : cause.message;
    if (this.#isLost) {
      // The masters forget a worker that is stopped in order, so it is not missing for long.
      const remedy =
        "First start workers that are stopped: one of them may have it. Otherwise write " +
        `${path} again, or remove it. What is left of a damaged copy is in the quarantine ` +
        "folder below the directory of the worker that had it";
      return new RockpoolError(
        "DATA_LOSS",
        `${what} is lost: ${why}; there is no other copy, and none in the under store`,
        remedy,
        { cause },
      );
    }
    if (this.#isGoneFromUfs)
      return new RockpoolError(
        "NOT_FOUND",
        `${what} is gone: ${why}`,
        `Somebody removed the file from the under store: \`rockpool fs ls -f ${path}\` looks what is there now`,
        { cause },
      );
    return new RockpoolError(
      "UNAVAILABLE",
      `${what} is unavailable: ${why}`,
      this.#ufs === undefined
        ? "Its bytes were on workers alone: start the worker that had them. If that is lost and the " +
            `file had replaced another one, \`fs rm -U --alluxioOnly ${path}\` brings that one back`
        : "Start a worker, and see that the under store answers",
      { cause },
    );
  }
}
