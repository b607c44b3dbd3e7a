/**
 * Bytes of a file on their way through a process, with the checksums of their pages.
 *
 * A Payload is one reference to a buffer, which returns to its arena with the last one. Three rules
 * let sockets, disks and threads use a buffer at the same time, without copies:
 *
 * - Whoever allocates a buffer fills it once. Bytes that were passed on never change.
 * - A result belongs to the caller, who releases it, mostly by `using`.
 * - An argument is borrowed until the call's promise settles. `slice()` keeps it for longer.
 * @module
 */
import { invariant } from "../base/common/invariant.ts";
import { PAGE_BYTES } from "../base/common/limits.ts";
import { pageCountOf } from "../base/kernels/block_kernel.ts";
import { copyOf } from "../base/kernels/copy_bytes.ts";
import type { Arena } from "./arena.ts";

export class Payload {
  readonly length: number;
  /** The CRC-32C of each page, counted from the first byte; null while they are not known. */
  crcs: Uint32Array | null;
  /** Null after the release. */
  #bytes: Buffer | null;
  readonly #arena: Arena | null;

  /** @param arena in which this takes over a reference; null for memory of the heap */
  constructor(bytes: Buffer, crcs: Uint32Array | null, arena: Arena | null) {
    this.length = bytes.length;
    this.crcs = crcs;
    this.#bytes = bytes;
    this.#arena = arena;
  }

  /** Wraps bytes of the heap, which must not change any more. */
  static of(bytes: Uint8Array, crcs: Uint32Array | null = null): Payload {
    const isBuffer = Buffer.isBuffer(bytes);
    const buffer = isBuffer ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    return new Payload(buffer, crcs, null);
  }

  /** Valid until the release. */
  get bytes(): Buffer {
    invariant(this.#bytes !== null, "a payload is not used after its release");
    return this.#bytes;
  }

  /** Whether other threads can reach its bytes. */
  get isShared(): boolean {
    return this.#arena !== null;
  }

  /** Another reference, to all bytes or some. Whole pages keep their checksums. */
  slice(start = 0, wantedEnd = this.length): Payload {
    const end = Math.min(wantedEnd, this.length);
    if (start >= end) return Payload.of(this.bytes.subarray(0, 0), new Uint32Array(0));
    this.#arena?.retain(this.bytes);
    if (end - start === this.length) return new Payload(this.bytes, this.crcs, this.#arena);
    const isPaged = start % PAGE_BYTES === 0 && (end % PAGE_BYTES === 0 || end === this.length);
    const crcs = isPaged ? this.crcs?.subarray(start / PAGE_BYTES, pageCountOf(end)) : null;
    return new Payload(this.bytes.subarray(start, end), crcs ?? null, this.#arena);
  }

  release(): void {
    const { bytes } = this;
    this.#bytes = null;
    this.#arena?.release(bytes);
  }

  [Symbol.dispose](): void {
    this.release();
  }
}

export function lengthOfAll(pieces: readonly { readonly length: number }[]): number {
  return pieces.reduce((sum, { length }) => sum + length, 0);
}

export function releaseAll(pieces: readonly Payload[]): void {
  for (const piece of pieces) piece.release();
}

/** The bytes of consecutive pieces, in memory outside the pool. Takes over the references. */
export function copyAndRelease(pieces: readonly Payload[]): Buffer {
  const copy = copyOf(...pieces.map(({ bytes }) => bytes));
  releaseAll(pieces);
  return copy;
}

/** A range of consecutive pieces. */
export function sliceAll(pieces: readonly Payload[], start: number, end: number): Payload[] {
  const slices: Payload[] = [];
  let at = 0;
  for (const piece of pieces) {
    if (at < end && at + piece.length > start)
      slices.push(piece.slice(Math.max(0, start - at), end - at));
    at += piece.length;
  }
  return slices;
}

/** Lends the bytes of each payload until the next one is asked for. */
export async function* bytesOfEach(
  payloads: AsyncIterable<Payload>,
): AsyncGenerator<Buffer, void, undefined> {
  for await (using payload of payloads) yield payload.bytes;
}
