/**
 * Passes rows to and from LMDB's binding with few allocations, and adds a CRC to each value.
 *
 * The binding reads into one buffer that it reuses, so rows must be copied. The binding's own
 * copies are Buffers, whose `slice` is only a view. And accessing the ArrayBuffer of a small typed
 * array makes V8 move it out of the heap, which takes 300 ns for each row (measured), in both
 * directions. Byte loops and a scratch buffer with a known address avoid both.
 * @module
 */
import { crc32c } from "../kernels/fallback.ts";

const CRC_BYTES = 4;
/**
 * V8 keeps typed arrays up to this size in its heap, where a loop fills them faster than a call.
 */
const SMALL_BYTES = 64;

/**
 * The form of a value that the binding accepts: it writes the bytes from `start` to `end`, and
 * stores the buffer's address in it.
 */
type Scratch = Uint8Array & { start: number; end: number };

function newScratch(sizeBytes: number): Scratch {
  return Object.assign(new Uint8Array(sizeBytes), { start: 0, end: 0 });
}

/** Copies into Node's pool, since allocating memory for a row takes longer than decoding it. */
function pooledCopyOf(bytes: Uint8Array): Uint8Array {
  const { buffer, byteOffset, length } = Buffer.allocUnsafe(bytes.length);
  const copy = new Uint8Array(buffer, byteOffset, length);
  copy.set(bytes);
  return copy;
}

function copyOf(bytes: Uint8Array, start: number, end: number): Uint8Array {
  if (end - start > SMALL_BYTES) return pooledCopyOf(bytes.subarray(start, end));
  const copy = new Uint8Array(end - start);
  for (let at = start; at < end; at++) copy[at - start] = bytes[at] as number; // within it
  return copy;
}

export class RowCodec {
  /** CRC of the last row that was read. NaN when its value is too short to have one. */
  lastCrc = Number.NaN;
  #scratch = newScratch(4096);
  /**
   * The binding's buffer, and a view of all its bytes, since the binding changes the buffer's
   * length for each row.
   */
  #shared: Uint8Array | null = null;
  #view: Uint8Array = new Uint8Array(0);

  readonly values = {
    /** Ignores its argument: the value was set by prepare(). */
    encode: (): Scratch => this.#scratch,
    decode: (bytes: Uint8Array): Uint8Array => this.#decode(bytes),
  };

  readonly keys = {
    writeKey(key: Uint8Array, target: Uint8Array, start: number): number {
      const { length } = key;
      if (length > SMALL_BYTES) target.set(key, start);
      else for (let at = 0; at < length; at++) target[start + at] = key[at] as number; // within it
      return start + length;
    },
    readKey(source: Uint8Array, start: number, end: number): Uint8Array {
      if (end - start <= SMALL_BYTES) return copyOf(source, start, end);
      return new Uint8Array(source.subarray(start, end));
    },
  };

  /** Must be called just before the binding's `put` of the same row. */
  prepare(key: Uint8Array, value: Uint8Array): void {
    const { length } = value;
    if (this.#scratch.length < length + CRC_BYTES) this.#scratch = newScratch(2 * length);
    const scratch = this.#scratch;
    if (length > SMALL_BYTES) scratch.set(value);
    else for (let at = 0; at < length; at++) scratch[at] = value[at] as number; // within it
    const crc = crc32c(value, crc32c(key));
    scratch[length] = crc;
    scratch[length + 1] = crc >>> 8;
    scratch[length + 2] = crc >>> 16;
    scratch[length + 3] = crc >>> 24;
    scratch.end = length + CRC_BYTES;
  }

  #decode(bytes: Uint8Array): Uint8Array {
    const end = bytes.length - CRC_BYTES;
    if (end < 0) {
      this.lastCrc = Number.NaN;
      return new Uint8Array(0);
    }
    if (bytes !== this.#shared) {
      this.#shared = bytes;
      this.#view = new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    }
    const view = this.#view;
    // `as number`: there are CRC_BYTES from `end` on.
    const low = (view[end] as number) | ((view[end + 1] as number) << 8);
    const high = (view[end + 2] as number) | ((view[end + 3] as number) << 8);
    this.lastCrc = (low | (high << 16)) >>> 0;
    return copyOf(view, 0, end);
  }
}
