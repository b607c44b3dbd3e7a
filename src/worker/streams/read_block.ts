/**
 * ReadBlock: sends a block's verified bytes as a stream of chunks. They come from this worker's
 * copy, from a peer, or from the under store.
 *
 * A stream holds at most two chunks that are being sent, and reads one more ahead.
 * A client that acknowledges bytes is sent at most
 * READ_WINDOW_BYTES more than it has acknowledged; for others the transport's flow control applies.
 * When the client half-closes, it wants no more bytes, and the stream ends with OK.
 * @module
 */

import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import type { BlockId } from "../../base/common/ids.ts";
import { invariant } from "../../base/common/invariant.ts";
import { CHUNK_BYTES, LONG_CHUNK_BYTES, PAGE_BYTES } from "../../base/common/limits.ts";
import { CHUNK_TAG } from "../../base/kernels/block_kernel.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import { lengthOfAll, type Payload, releaseAll } from "../../data_plane/payload.ts";
import { Routing } from "../../network/proto/gen/rockpool_internal.ts";
import { FramedChunk } from "../../network/rpc/chunks.ts";
import type { ReadMessage } from "../../network/rpc/read_messages.ts";
import type { BidiHandler, CallContext } from "../../network/rpc/service.ts";
import { StoreError } from "../../ufs/store_error.ts";
import {
  type Metered,
  type Origin,
  PEER,
  type Reader,
  type UsageMeter,
} from "../api/usage_meter.ts";
import type { BlockAddress, LeaderPort } from "../api/worker_api.ts";
import { isSomewhereElse, openSource } from "./block_source.ts";
import { isOfPeer } from "./cached_batch.ts";
import { forJava } from "./java_errors.ts";
import { ReadProgress } from "./read_progress.ts";
import type { Batch, BlockRange, BlockSource, ReadDeps } from "./read_types.ts";

const COUNTERS = {
  cache: "bytesReadLocal",
  peer: "bytesReadPeers",
  store: "bytesReadUfs",
} as const;

/** A handover must not keep a decommissioned worker busy: its readers have other sources. */
function activeCountOf({ routing }: Pick<ReadMessage, "routing">): number {
  return routing === Routing.HOLDER ? 0 : 1;
}

function readerOf(range: BlockRange, context: CallContext, usage: UsageMeter): Reader {
  return isOfPeer(range) || range.routing === Routing.HOLDER ? PEER : usage.clientOf(context);
}

/** @throws RockpoolError INVALID_ARGUMENT */
export function rangeOf(request: Partial<ReadMessage>): BlockRange {
  const { blockId, offset = 0, length = 0, chunkSize } = request;
  if (blockId === undefined || offset < 0 || length <= 0)
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      `Cannot read block ${blockId ?? "(none)"} at offset ${offset}, length ${length}`,
      "Ask for a block, an offset from 0 and a positive length",
    );
  const wantsChecksums = request.wantsChecksums === true;
  // Alluxio's clients take neither checksums nor long chunks.
  const chunkBytesMax = wantsChecksums ? LONG_CHUNK_BYTES : CHUNK_BYTES;
  const chunkBytes = Math.max(1, Math.min(chunkSize ?? CHUNK_BYTES, chunkBytesMax));
  return {
    blockId: blockId as BlockId, // the client says so; for any other number the store has no block
    startBytes: offset,
    endBytes: offset + length,
    chunkBytes,
    wantsChecksums,
    // Checksums that are computed for a part of a page would cover up its damage.
    isVerifiedByReader: wantsChecksums && !request.suspectsDamage && chunkBytes % PAGE_BYTES === 0,
    isScan: request.isScan === true,
    isInPlace: false,
    ufs: request.openUfsBlockOptions ?? null,
    routing: request.routing ?? Routing.DIRECT,
    sourceId: request.sourceId,
    position: request.position ?? 0,
    isOfAlluxio: request.positionShort !== undefined, // no other client sends this field
  };
}

/** Finds copies of a block on other workers. */
export type OtherCopies = {
  readonly leader: Pick<LeaderPort, "placesOf">;
  /** Whether an address is this worker's own. */
  isOwn(address: BlockAddress): boolean;
};

/** Sends the next bytes of a read. @returns false when the transport's buffer is full */
export type Send = (data: Payload, positionBytes: number, source: BlockSource) => Promise<boolean>;

export type Reply = { readonly send: Send; drained(): Promise<void> };

export function readBlockHandler(
  deps: ReadDeps & OtherCopies & Metered,
): BidiHandler<ReadMessage, FramedChunk> {
  return async (requests, out, context) => {
    const iterator = requests[Symbol.asyncIterator]();
    const first = await iterator.next();
    if (first.done === true) return;
    const asked = rangeOf(first.value);
    const send: Send = async (data) => {
      const crcs = asked.wantsChecksums ? (data.crcs ?? (await dataPlane().crcsOf(data))) : null;
      const hasCapacity = out.send(FramedChunk.of(CHUNK_TAG.read, data, crcs));
      deps.counters.bytesSent += data.length;
      return hasCapacity;
    };
    const reply = { send, drained: () => out.drained() };
    await serveRead({ ...first.value, asked, later: iterator }, reply, context, deps);
  };
}

type Request = Partial<Pick<ReadMessage, "knowsRefusals" | "promote">> & {
  readonly asked: BlockRange;
  /** The client's further messages. */
  readonly later: Parameters<ReadProgress["follow"]>[0];
};

export async function serveRead(
  { asked, later, knowsRefusals = false, promote }: Request,
  reply: Reply,
  context: CallContext,
  deps: ReadDeps & OtherCopies & Metered,
): Promise<void> {
  const fail = (error: unknown) => Promise.reject(knowsRefusals ? error : forJava(error));
  const ufs = await deps.access.read(context, asked.blockId, asked.ufs).catch(fail);
  const range = { ...asked, ufs };
  if (promote === true) deps.store.promote(range.blockId);
  const progress = new ReadProgress();
  void progress.follow(later); // never rejects; ends with the client's stream
  deps.counters.readsActive += activeCountOf(range);
  const read = new BlockRead(range, progress, reply, context, deps);
  try {
    await read.run();
  } catch (error) {
    const isArchived = error instanceof StoreError && error.isArchived;
    const isFinal = isArchived && !(await isElsewhere(range.blockId, deps));
    await fail(isFinal ? archived(error, knowsRefusals) : error);
  } finally {
    deps.counters.readsActive -= activeCountOf(range);
    read.count();
    await read.close();
  }
}

/**
 * Whether another worker has the block, or may have it. The client finds it there when it tries
 * again.
 */
async function isElsewhere(blockId: BlockId, { leader, isOwn }: OtherCopies): Promise<boolean> {
  try {
    return (await leader.placesOf(blockId)).some((place) => !isOwn(place));
  } catch (error) {
    return isRockpoolError(error, "UNAVAILABLE");
  }
}

/**
 * An archived file is refused with a status after which the client does not try again. The remedy
 * is part of the message, since clients get only that.
 */
function archived(error: StoreError, knowsRefusals: boolean): RockpoolError {
  const { message, remedy } = error;
  const status = knowsRefusals ? "PERMISSION_DENIED" : "OUT_OF_RANGE";
  return new RockpoolError(status, `${message}. ${remedy}`, remedy, {
    cause: error,
    reason: "ARCHIVED",
  });
}

class BlockRead {
  readonly #range: BlockRange;
  readonly #progress: ReadProgress;
  readonly #reply: Reply;
  readonly #deps: ReadDeps & Metered;
  readonly #context: CallContext;
  readonly #reader: Reader;
  /** The time before this is accounted. */
  #lapMs: number;
  #source: BlockSource | null = null;
  #position: number;
  /** That of the first miss. */
  #origin: Origin = "cache";
  /** From where the next batch is expected, until it has come. */
  #awaited: Origin | null = null;
  /** The batch after the one being sent. */
  #ahead: Promise<Batch | null> | null = null;

  constructor(
    range: BlockRange,
    progress: ReadProgress,
    reply: Reply,
    context: CallContext,
    deps: ReadDeps & Metered,
  ) {
    this.#context = context;
    this.#reader = readerOf(range, context, deps.usage);
    this.#lapMs = deps.usage.clock.monotonicMs();
    this.#range = range;
    this.#progress = progress;
    this.#reply = reply;
    this.#deps = deps;
    this.#position = range.startBytes;
  }

  /** Accounts the ended read. The time of one that failed has gone to its source. */
  count(): void {
    const { usage } = this.#deps;
    const { blockId, startBytes } = this.#range;
    const sentBytes = this.#position - startBytes;
    const [origin, waitMs] = [this.#awaited ?? this.#origin, this.#lap()];
    if (this.#awaited === "store") this.#context.noteStoreWait?.(waitMs);
    const row = usage.addRead(this.#reader, blockId, origin, 0, waitMs);
    usage.countRead(row, this.#origin, sentBytes);
    if (sentBytes > 0) usage.addDelivery(this.#context, this.#reader, blockId, origin);
  }

  #lap(): number {
    const beforeMs = this.#lapMs;
    this.#lapMs = this.#deps.usage.clock.monotonicMs();
    return this.#lapMs - beforeMs;
  }

  async run(): Promise<void> {
    this.#source = await openSource(this.#range, this.#deps);
    for (;;) {
      if (this.#position >= this.#source.endBytes) return;
      const { isOfAlluxio, startBytes } = this.#range;
      if (isOfAlluxio && this.#source.kind === "ufs") this.#progress.startSlowly(startBytes);
      if (this.#progress.isEnough) return;
      this.#awaited = this.#source.expectedOrigin;
      const batch = await this.#next();
      this.#awaited = null;
      if (batch === null) return; // The file is shorter than its metadata says: the client notices that, and reloads the metadata.
      await this.#send(batch);
    }
  }

  /**
   * The batch at the current position, which may have been read ahead. When the local block fails,
   * reads from the under store.
   */
  async #next(): Promise<Batch | null> {
    const source = this.#source;
    if (source === null) return null;
    try {
      const reading = this.#ahead ?? source.read(this.#position);
      this.#ahead = null;
      return await reading;
    } catch (error) {
      if (source.kind === "ufs" || !isSomewhereElse(error, this.#range)) throw error;
      const { blockId } = this.#range;
      this.#deps.onEvent({ kind: "readFellBack", blockId, reason: error.message });
      await this.close();
      this.#source = await openSource(this.#range, this.#deps);
      this.#awaited = this.#source.expectedOrigin;
      return this.#source.read(this.#position);
    }
  }

  async #send(batch: Batch): Promise<void> {
    const next = this.#position + lengthOfAll(batch.pieces);
    const [startBytes, waitMs] = [this.#position, this.#lap()];
    if (batch.origin === "store") this.#context.noteStoreWait?.(waitMs);
    if (this.#origin === "cache") this.#origin = batch.origin;
    if (this.#source?.kind === "local" && next < this.#source.endBytes) {
      this.#ahead = this.#source.read(next);
      this.#ahead.catch(() => {}); // thrown where the batch is awaited
    }
    try {
      for (const piece of batch.pieces) await this.#sendPiece(piece, batch.origin);
      if (next < (this.#source?.endBytes ?? 0)) await this.#progress.allows(next);
    } finally {
      releaseAll(batch.pieces);
      const [{ blockId }, bytes] = [this.#range, this.#position - startBytes];
      const usage = this.#deps.usage.addRead(this.#reader, blockId, batch.origin, bytes, waitMs);
      const sendMs = this.#lap();
      // Without a link, only the client's own pauses hold bytes back.
      if (!this.#reader.isLocal) usage.networkMs += sendMs;
    }
  }

  async #sendPiece(piece: Payload, origin: Origin): Promise<void> {
    const [{ chunkBytes }, source] = [this.#range, this.#source];
    invariant(source !== null, "bytes are sent while their source is open");
    for (let at = 0; at < piece.length; at += chunkBytes) {
      await this.#progress.allows(this.#position);
      if (this.#progress.isEnough) return;
      using data = piece.slice(at, at + chunkBytes);
      const hasCapacity = await this.#reply.send(data, this.#position, source);
      this.#deps.counters[COUNTERS[origin]] += data.length;
      this.#position += data.length;
      if (!hasCapacity) await Promise.race([this.#reply.drained(), this.#progress.over]);
    }
  }

  /** Safe to call twice. */
  async close(): Promise<void> {
    const source = this.#source;
    this.#source = null;
    const [ahead] = await Promise.allSettled([this.#ahead]);
    if (this.#ahead !== null && ahead.status === "fulfilled") releaseAll(ahead.value?.pieces ?? []);
    this.#ahead = null;
    await source?.close();
  }
}
