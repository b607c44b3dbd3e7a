/**
 * Finds gRPC messages in a stream of bytes: one byte for compression, a 32-bit length, and the
 * message.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import { invariant } from "../../base/common/invariant.ts";
import { CHUNK_MESSAGE_BYTES_MAX } from "../../base/kernels/block_kernel.ts";
import { copyBytes } from "../../base/kernels/copy_bytes.ts";
import type { BufferPool } from "../../data_plane/buffer_pool.ts";
import type { Payload } from "../../data_plane/payload.ts";
import type { Incoming } from "./chunks.ts";

export const PREFIX_BYTES = 5;
/** Initial buffer for a large message. It grows as data arrives. */
const FIRST_BYTES_MAX = 4 * 1024 * 1024;

export function prefixOf(lengthBytes: number): Buffer {
  const prefix = Buffer.allocUnsafe(PREFIX_BYTES);
  prefix[0] = 0;
  prefix.writeUInt32BE(lengthBytes, 1);
  return prefix;
}

/** Assembles messages from pieces of any length. */
export class MessageAssembler {
  readonly #bytesMax: number;
  readonly #pool: BufferPool | null;
  readonly #deliver: (message: Incoming) => void;
  #prefixBytes = 0;
  /** The incomplete message; null between two messages. */
  #message: Buffer | null = null;
  /** Its buffer, if that is of the pool. */
  #pooled: Payload | null = null;
  #lengthBytes = 0;
  #receivedBytes = 0;
  #isClosed = false;

  /**
   * @param pool for messages that may be chunks; null: all messages are on the heap
   * @param deliver borrows a payload
   */
  constructor(bytesMax: number, pool: BufferPool | null, deliver: (message: Incoming) => void) {
    this.#bytesMax = bytesMax;
    this.#pool = pool;
    this.#deliver = deliver;
  }

  /** True when the bytes so far end with a complete message. */
  get isBetween(): boolean {
    return this.#message === null && this.#prefixBytes === 0;
  }

  /** The missing part of a message in the pool. Bytes that `add` finds there are not copied. */
  get target(): Buffer | null {
    return this.#pooled?.bytes.subarray(this.#receivedBytes) ?? null;
  }

  /** Drops an incomplete message, and all further bytes. */
  close(): void {
    this.#pooled?.release();
    this.#pooled = null;
    this.#isClosed = true;
  }

  /**
   * Copies the bytes that it keeps. @throws RockpoolError RESOURCE_EXHAUSTED or UNIMPLEMENTED; the
   * stream cannot go on after that
   */
  add(bytes: Buffer): void {
    let at = 0;
    while (at < bytes.length && !this.#isClosed) {
      if (this.#message === null) {
        at = this.#readPrefix(bytes, at);
        if (this.#prefixBytes < PREFIX_BYTES) return;
        this.#prefixBytes = 0;
        this.#begin();
      }
      at += this.#append(bytes, at);
    }
  }

  #readPrefix(bytes: Buffer, start: number): number {
    const end = Math.min(start + PREFIX_BYTES - this.#prefixBytes, bytes.length);
    for (let at = start; at < end; at++) {
      const byte = bytes[at] as number; // within it
      if (this.#prefixBytes++ > 0) this.#lengthBytes = 256 * this.#lengthBytes + byte;
      else if (byte === 0) this.#lengthBytes = 0;
      else throw new RockpoolError("UNIMPLEMENTED", "Compressed messages are not taken");
    }
    if (this.#prefixBytes < PREFIX_BYTES) return end;
    if (this.#lengthBytes > this.#bytesMax)
      throw new RockpoolError(
        "RESOURCE_EXHAUSTED",
        `A message of ${this.#lengthBytes} bytes is longer than ${this.#bytesMax}`,
      );
    return end;
  }

  #begin(): void {
    const mayBeChunk = this.#lengthBytes <= CHUNK_MESSAGE_BYTES_MAX;
    this.#pooled = (mayBeChunk && this.#pool?.allocate(this.#lengthBytes)) || null;
    this.#message =
      this.#pooled?.bytes ?? Buffer.allocUnsafe(Math.min(this.#lengthBytes, FIRST_BYTES_MAX));
    this.#receivedBytes = 0;
  }

  #append(bytes: Buffer, at: number): number {
    let message = this.#message;
    invariant(message !== null, "a message has begun");
    const count = Math.min(bytes.length - at, this.#lengthBytes - this.#receivedBytes);
    const wanted = this.#receivedBytes + count;
    if (wanted > message.length) {
      const size = Math.min(this.#lengthBytes, Math.max(wanted, 2 * message.length));
      const grown = Buffer.allocUnsafeSlow(size);
      message.copy(grown, 0, 0, this.#receivedBytes);
      message = grown;
      this.#message = grown;
    }
    const isInPlace =
      bytes.buffer === message.buffer &&
      bytes.byteOffset + at === message.byteOffset + this.#receivedBytes;
    if (!isInPlace) copyBytes(bytes.subarray(at, at + count), message, this.#receivedBytes);
    this.#receivedBytes = wanted;
    if (wanted === this.#lengthBytes) this.#finish(message);
    return count;
  }

  #finish(message: Buffer): void {
    const pooled = this.#pooled;
    this.#message = null;
    this.#pooled = null;
    try {
      this.#deliver(pooled ?? message);
    } finally {
      pooled?.release();
    }
  }
}
