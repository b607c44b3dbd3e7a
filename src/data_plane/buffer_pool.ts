/**
 * The buffers of a process, under one budget.
 *
 * Nothing waits for a buffer, so slow peers cannot deadlock each other. When the budget is used up,
 * producers slow down instead: streams go on with one page at a time (`chunkBytes`), and optional
 * work does not begin (`hasSpare`). Bytes that a flow-control window or a quota has already
 * admitted go to the heap.
 * @module
 */
import { CHUNK_BYTES, LONG_CHUNK_BYTES, PAGE_BYTES } from "../base/common/limits.ts";
import { mark } from "../base/common/marks.ts";
import { copyBytes } from "../base/kernels/copy_bytes.ts";
import { type Arena, UNIT_BYTES } from "./arena.ts";
import { type MemoryUse, shareOf } from "./memory_shares.ts";
import { lengthOfAll, Payload } from "./payload.ts";

/** Shorter buffers come from Node's own pool, which costs less. */
const POOLED_BYTES_MIN = UNIT_BYTES / 4;
/** A small pool has no long chunks. */
const LONG_CHUNKS_RESERVE_BYTES = 16 * LONG_CHUNK_BYTES;

/** A reference on its way to another thread: a place in the arena, or a copy of the bytes. */
export type PayloadTicket = readonly [
  bytes: number | Uint8Array,
  lengthBytes: number,
  crcs: readonly number[] | null,
];

export class BufferPool {
  readonly #arena: Arena;
  readonly #chunkBytesMax: number;

  /** @param hasThreads without any, long chunks save no hop, and only miss the CPU's cache */
  constructor(arena: Arena, hasThreads = false) {
    this.#chunkBytesMax = hasThreads ? LONG_CHUNK_BYTES : CHUNK_BYTES;
    this.#arena = arena;
  }

  get capacityBytes(): number {
    return this.#arena.capacityBytes;
  }

  get freeBytes(): number {
    return this.#arena.freeBytes;
  }

  /** How much a stream may read at a time. */
  get chunkBytes(): number {
    if (this.freeBytes >= this.capacityBytes / 4 + LONG_CHUNKS_RESERVE_BYTES)
      return this.#chunkBytesMax;
    if (this.freeBytes >= this.capacityBytes / 16) return CHUNK_BYTES;
    mark("bufferPool.backPressure");
    return PAGE_BYTES;
  }

  /** The same for a length that is chosen once for a whole stream. */
  get streamChunkBytes(): number {
    return Math.max(CHUNK_BYTES, this.chunkBytes);
  }

  /** Whether work that nobody waits for may take so much. */
  hasSpare(lengthBytes: number): boolean {
    return this.freeBytes - lengthBytes >= this.capacityBytes / 8;
  }

  shareOf(use: MemoryUse): number {
    return shareOf(use, this.capacityBytes);
  }

  /** Whether read-ahead may take so much. It has the lowest priority, so all other uses count. */
  mayReadAhead(lengthBytes: number): boolean {
    return this.capacityBytes - this.freeBytes + lengthBytes <= this.shareOf("readAhead");
  }

  /** A buffer with any content, for the caller to fill. */
  allocate(lengthBytes: number): Payload {
    const bytes = lengthBytes < POOLED_BYTES_MIN ? null : this.#arena.allocate(lengthBytes);
    if (bytes !== null) return new Payload(bytes, null, this.#arena);
    return new Payload(Buffer.allocUnsafe(lengthBytes), null, null);
  }

  /** A reference to bytes that lie in a buffer of this pool; null for all others. */
  share(bytes: Uint8Array): Payload | null {
    if (!this.#arena.contains(bytes)) return null;
    this.#arena.retain(bytes);
    return new Payload(this.#arena.viewAt(bytes.byteOffset, bytes.length), null, this.#arena);
  }

  /** Keeps bytes that their owner may overwrite or release: by a reference, or else by a copy. */
  keep(bytes: Uint8Array): Payload {
    const shared = this.share(bytes);
    if (shared !== null) return shared;
    const copy = this.allocate(bytes.length);
    copyBytes(bytes, copy.bytes);
    return copy;
  }

  /** Makes one payload of consecutive pieces. Several are copied, with their checksums. */
  join(pieces: readonly Payload[]): Payload {
    const [first] = pieces;
    if (first !== undefined && pieces.length === 1) return first.slice();
    const joined = this.allocate(lengthOfAll(pieces));
    let crcs: number[] | null = [];
    let at = 0;
    for (const piece of pieces) {
      if (piece.crcs === null || at % PAGE_BYTES !== 0) crcs = null;
      else crcs?.push(...piece.crcs);
      copyBytes(piece.bytes, joined.bytes, at);
      at += piece.length;
    }
    joined.crcs = crcs && Uint32Array.from(crcs);
    return joined;
  }

  /** Makes a reference that another thread must `redeem`. */
  ticketOf({ bytes, length, crcs, isShared }: Payload, hasCrcs = true): PayloadTicket {
    if (isShared) this.#arena.retain(bytes);
    const numbers = hasCrcs && crcs !== null ? Array.from(crcs) : null;
    return [isShared ? bytes.byteOffset : new Uint8Array(bytes), length, numbers];
  }

  redeem([bytes, lengthBytes, numbers]: PayloadTicket): Payload {
    const crcs = numbers && new Uint32Array(numbers);
    if (typeof bytes !== "number") return Payload.of(bytes, crcs);
    return new Payload(this.#arena.viewAt(bytes, lengthBytes), crcs, this.#arena);
  }
}
