/**
 * Finds gRPC messages in a stream of bytes: one byte for compression, a 32-bit length, and the
 * message.
 * @module
 */
import { RockpoolError } from "../common/errors.ts";
import { invariant } from "../common/invariant.ts";

export const PREFIX_BYTES = 5;
/** Initial buffer for a large message. It grows as data arrives. */
const FIRST_BYTES_MAX = 4 * 1024 * 1024;

export function prefixOf(lengthBytes: number): Buffer {
  const prefix = Buffer.allocUnsafe(PREFIX_BYTES);
  prefix[0] = 0;
  prefix.writeUInt32BE(lengthBytes, 1);
  return prefix;
}

/** Length of reused memory: a message with a chunk of 1 MiB fits. */
export const REUSED_BYTES = 1024 * 1024 + 64;
const REUSED_BYTES_MIN = 64 * 1024;
const FREE_MAX = 16;

/**
 * Memory of large messages, for reuse. New memory for each chunk of a block costs more than copying
 * the chunk, by page faults and by the garbage collections that it causes.
 */
export class MessageMemory {
  /** By its start in `#fixedBuffer`. */
  readonly #fixed: ReadonlyMap<number, Buffer>;
  readonly #fixedBuffer: ArrayBufferLike | null;
  readonly #freeFixed: Buffer[];
  readonly #free: Buffer[] = [];

  /** @param fixed buffers of REUSED_BYTES or more in one ArrayBuffer, which are used first */
  constructor(fixed: readonly Buffer[] = []) {
    this.#fixed = new Map(fixed.map((each) => [each.byteOffset, each]));
    this.#fixedBuffer = fixed[0]?.buffer ?? null;
    this.#freeFixed = [...fixed];
  }

  get freeCount(): number {
    return this.#freeFixed.length + this.#free.length;
  }

  /** Memory for a message of this length; null when its length is not one that is reused. */
  take(lengthBytes: number): Buffer | null {
    if (lengthBytes < REUSED_BYTES_MIN || lengthBytes > REUSED_BYTES) return null;
    return this.#freeFixed.pop() ?? this.#free.pop() ?? Buffer.allocUnsafeSlow(REUSED_BYTES);
  }

  /** Takes a message back that nobody uses any more. Other memory than from `take` is ignored. */
  give({ buffer, byteOffset }: Buffer): void {
    const fixed = buffer === this.#fixedBuffer ? this.#fixed.get(byteOffset) : undefined;
    if (fixed !== undefined) this.#freeFixed.push(fixed);
    else if (buffer.byteLength === REUSED_BYTES && this.#free.length < FREE_MAX)
      this.#free.push(Buffer.from(buffer));
  }
}

/** Assembles messages from pieces of any length. */
export class MessageAssembler {
  readonly #bytesMax: number;
  readonly #memory: MessageMemory | null;
  readonly #deliver: (message: Buffer) => void;
  #prefixBytes = 0;
  /** The incomplete message; null between two messages. */
  #message: Buffer | null = null;
  #lengthBytes = 0;
  #receivedBytes = 0;

  /** @param memory for large messages, to which the caller gives them back; null: new memory */
  constructor(bytesMax: number, memory: MessageMemory | null, deliver: (message: Buffer) => void) {
    this.#bytesMax = bytesMax;
    this.#memory = memory;
    this.#deliver = deliver;
  }

  /** True when the bytes so far end with a complete message. */
  get isBetween(): boolean {
    return this.#message === null && this.#prefixBytes === 0;
  }

  /** Gives back the memory of an incomplete message. Nothing may be added after that. */
  close(): void {
    if (this.#message !== null) this.#memory?.give(this.#message);
    this.#message = null;
  }

  /**
   * Copies the bytes that it keeps. @throws RockpoolError RESOURCE_EXHAUSTED or UNIMPLEMENTED; the
   * stream cannot go on after that
   */
  add(bytes: Buffer): void {
    let at = 0;
    while (at < bytes.length) {
      if (this.#message === null) {
        at = this.#readPrefix(bytes, at);
        if (this.#prefixBytes < PREFIX_BYTES) return;
        this.#prefixBytes = 0;
        const end = at + this.#lengthBytes;
        if (end > bytes.length) this.#begin();
        else {
          this.#deliver(Buffer.from(bytes.subarray(at, end)));
          at = end;
        }
        continue;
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
    this.#message =
      this.#memory?.take(this.#lengthBytes) ??
      Buffer.allocUnsafeSlow(Math.min(this.#lengthBytes, FIRST_BYTES_MAX));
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
    bytes.copy(message, this.#receivedBytes, at, at + count);
    this.#receivedBytes = wanted;
    if (wanted === this.#lengthBytes) {
      this.#message = null;
      this.#deliver(message.length === wanted ? message : message.subarray(0, wanted));
    }
    return count;
  }
}
