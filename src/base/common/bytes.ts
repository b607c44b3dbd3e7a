/**
 * Reads and writes the basic values of all Rockpool's binary formats (journal commands, rows, peer
 * frames).
 *
 * Integers are LEB128 varints unless said otherwise, `u64` of up to 10 bytes; signed ones are
 * zigzag. Text and byte strings are a varint length and the bytes. Fixed-width integers are
 * little-endian, but for `orderedU64`, which is big-endian so that keys sort by number.
 * A reader never reads past its end: malformed input is a {@link DecodeError}.
 * @module
 */
import { invariant } from "./invariant.ts";

/**
 * The input does not match the format. Callers decide whether that means damage or a faulty peer.
 */
export class DecodeError extends Error {
  override readonly name = "DecodeError";
}

/**
 * Shared memory for converting fixed-width numbers. A DataView per input would be slower: V8 then
 * moves the buffer of a small typed array out of the heap, which takes 300 ns (measured).
 */
const word = new DataView(new ArrayBuffer(8));
const wordBytes = new Uint8Array(word.buffer);

const SAFE_MAX = BigInt(Number.MAX_SAFE_INTEGER);
/** Groups of 7 bits that a number holds exactly. */
const SAFE_GROUPS = 7;
/** The bits of the four groups that fit 32 bits. */
const LOW_BITS = 28;
/** Texts up to this length are read without the decoder, whose calls take long. */
const SHORT_TEXT_BYTES = 64;
/** A text that is made in one call is flat. One made of parts is copied before its first use. */
const unitsByLength = Array.from({ length: SHORT_TEXT_BYTES }, (_, length) =>
  Array.from({ length }, () => 0),
);

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** A buffer that grows as needed. `take` returns the bytes and starts a new sequence. */
export class ByteWriter {
  #bytes: Uint8Array;
  #length = 0;

  constructor(capacityBytes = 256) {
    this.#bytes = new Uint8Array(capacityBytes);
  }

  get lengthBytes(): number {
    return this.#length;
  }

  #reserve(bytes: number): number {
    const at = this.#length;
    const needed = at + bytes;
    if (needed > this.#bytes.length) {
      const grown = new Uint8Array(Math.max(needed, this.#bytes.length * 2));
      grown.set(this.#bytes.subarray(0, at));
      this.#bytes = grown;
    }
    this.#length = needed;
    return at;
  }

  u8(value: number): void {
    const at = this.#reserve(1);
    this.#bytes[at] = value;
  }

  /** Appends the first bytes of `word`. */
  #word(lengthBytes: number): void {
    const at = this.#reserve(lengthBytes);
    for (let i = 0; i < lengthBytes; i++) this.#bytes[at + i] = wordBytes[i] as number; // in range
  }

  u32(value: number): void {
    word.setUint32(0, value, true);
    this.#word(4);
  }

  /** 8 bytes, big-endian, for keys that sort by number. */
  orderedU64(value: bigint): void {
    word.setBigUint64(0, value);
    this.#word(8);
  }

  f64(value: number): void {
    word.setFloat64(0, value, true);
    this.#word(8);
  }

  /** A non-negative safe integer. */
  varint(value: number): void {
    // No reader accepts larger numbers. In a journal one would stop every master for good.
    invariant(value >= 0 && value <= Number.MAX_SAFE_INTEGER, "a varint is below 2^53");
    let rest = value;
    // Operators on bits are faster, and take 31 bits.
    for (; rest > 0x7fff_ffff; rest = Math.floor(rest / 128)) this.u8((rest % 128) | 0x80);
    for (; rest >= 0x80; rest >>>= 7) this.u8((rest & 0x7f) | 0x80);
    this.u8(rest);
  }

  /** An integer of either sign, of magnitude below 2^52 (its double must be exact). */
  zigzag(value: number): void {
    this.varint(value >= 0 ? value * 2 : -value * 2 - 1);
  }

  /** Any 64-bit pattern; negative bigints are written as their two's complement. */
  u64(value: bigint): void {
    // Nearly all are ids in the range of numbers, with which computing takes a tenth of the time.
    if (value >= 0n && value <= SAFE_MAX) {
      this.varint(Number(value));
      return;
    }
    // The others, such as random ids, have more than four groups. The remaining bits fit a number.
    word.setBigUint64(0, value, true);
    const low = word.getUint32(0, true);
    const high = word.getUint32(4, true);
    for (let shift = 0; shift < LOW_BITS; shift += 7) this.u8(((low >>> shift) & 0x7f) | 0x80);
    this.varint(high * 2 ** (32 - LOW_BITS) + (low >>> LOW_BITS));
  }

  bool(value: boolean): void {
    this.u8(value ? 1 : 0);
  }

  bytes(value: Uint8Array): void {
    this.varint(value.length);
    this.raw(value);
  }

  /** Bytes without a length. */
  raw(value: Uint8Array): void {
    const at = this.#reserve(value.length);
    this.#bytes.set(value, at);
  }

  text(value: string): void {
    // Names are mostly ASCII. One pass checks that and avoids an allocation by the encoder.
    const length = value.length;
    if (length < 128) {
      const at = this.#reserve(1 + length);
      const bytes = this.#bytes;
      bytes[at] = length;
      let i = 0;
      for (; i < length; i++) {
        const unit = value.charCodeAt(i);
        if (unit >= 0x80) break;
        bytes[at + 1 + i] = unit;
      }
      if (i === length) return;
      this.#length = at;
    }
    this.bytes(encoder.encode(value));
  }

  /**
   * Overwrites 4 bytes written before, for lengths and checksums that are only known at the end.
   */
  patchU32(atBytes: number, value: number): void {
    for (let i = 0; i < 4; i++) this.#bytes[atBytes + i] = value >>> (8 * i);
  }

  /** The bytes so far, as a view that the next write may change. */
  view(): Uint8Array {
    return this.#bytes.subarray(0, this.#length);
  }

  /** A copy of the bytes so far; the writer is empty afterwards and keeps its room. */
  take(): Uint8Array {
    const taken = this.#bytes.slice(0, this.#length);
    this.#length = 0;
    return taken;
  }

  reset(): void {
    this.#length = 0;
  }
}

/** Reads what {@link ByteWriter} wrote. Byte strings are views on the input, not copies. */
export class ByteReader {
  readonly #bytes: Uint8Array;
  #at: number;
  readonly #end: number;

  constructor(bytes: Uint8Array, start = 0, end = bytes.length) {
    if (end > bytes.length) throw new DecodeError(`Need ${end} B, have ${bytes.length} B`);
    this.#bytes = bytes;
    this.#at = start;
    this.#end = end;
  }

  get positionBytes(): number {
    return this.#at;
  }

  get remainingBytes(): number {
    return this.#end - this.#at;
  }

  #advance(bytes: number): number {
    const at = this.#at;
    if (bytes > this.#end - at) throw new DecodeError(`Need ${bytes} B, have ${this.#end - at} B`);
    this.#at = at + bytes;
    return at;
  }

  /** Reads the next byte only if it has this value. */
  accept(byte: number): boolean {
    const isNext = this.#at < this.#end && this.#bytes[this.#at] === byte;
    if (isNext) this.#at += 1;
    return isNext;
  }

  u8(): number {
    return this.#bytes[this.#advance(1)] as number;
  }

  /** Reads bytes into `word`. */
  #word(lengthBytes: number): void {
    const at = this.#advance(lengthBytes);
    for (let i = 0; i < lengthBytes; i++) wordBytes[i] = this.#bytes[at + i] as number; // in range
  }

  u32(): number {
    this.#word(4);
    return word.getUint32(0, true);
  }

  orderedU64(): bigint {
    this.#word(8);
    return word.getBigUint64(0);
  }

  f64(): number {
    this.#word(8);
    return word.getFloat64(0, true);
  }

  varint(): number {
    const first = this.u8();
    if (first < 0x80) return first;
    let value = first & 0x7f;
    let scale = 128;
    for (let count = 1; count < 8; count++) {
      const byte = this.u8();
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) {
        if (!Number.isSafeInteger(value)) break;
        return value;
      }
      scale *= 128;
    }
    throw new DecodeError("A varint is past 2^53");
  }

  zigzag(): number {
    const value = this.varint();
    return value % 2 === 0 ? value / 2 : -(value + 1) / 2;
  }

  /** Two's complement of 64 bits, as a signed bigint. */
  i64(): bigint {
    return BigInt.asIntN(64, this.u64());
  }

  u64(): bigint {
    let low = 0;
    let scale = 1;
    for (let count = 0; count < SAFE_GROUPS; count++) {
      const byte = this.u8();
      low += (byte & 0x7f) * scale;
      if (byte < 0x80) return BigInt(low);
      scale *= 128;
    }
    let high = Math.floor(low / 2 ** 32);
    for (let shift = 7 * SAFE_GROUPS; shift < 70; shift += 7) {
      const byte = this.u8();
      high |= (byte & 0x7f) << (shift - 32);
      if (byte >= 0x80) continue;
      word.setUint32(0, low, true); // both keep the low 32 bits
      word.setUint32(4, high, true);
      return word.getBigUint64(0, true);
    }
    throw new DecodeError("A 64-bit varint has more than 10 bytes");
  }

  bool(): boolean {
    const byte = this.u8();
    if (byte > 1) throw new DecodeError(`A boolean is ${byte}`);
    return byte === 1;
  }

  bytes(): Uint8Array {
    return this.raw(this.varint());
  }

  raw(lengthBytes: number): Uint8Array {
    const at = this.#advance(lengthBytes);
    return this.#bytes.subarray(at, at + lengthBytes);
  }

  text(): string {
    return this.rawText(this.varint());
  }

  rawText(lengthBytes: number): string {
    const at = this.#advance(lengthBytes);
    if (lengthBytes < SHORT_TEXT_BYTES) {
      const ascii = this.#asciiAt(at, at + lengthBytes);
      if (ascii !== null) return ascii;
    }
    try {
      return decoder.decode(this.#bytes.subarray(at, at + lengthBytes));
    } catch (cause) {
      throw new DecodeError("Text is not UTF-8", { cause });
    }
  }

  /** Null when there are other characters. */
  #asciiAt(start: number, end: number): string | null {
    const bytes = this.#bytes;
    const units = unitsByLength[end - start] as number[]; // the text is short
    for (let at = start; at < end; at++) {
      const unit = bytes[at] as number; // in range
      if (unit >= 0x80) return null;
      units[at - start] = unit;
    }
    return String.fromCharCode(...units);
  }

  /** Like text(), but returns `expected` itself when that is the text, which is faster. */
  textLike(expected: string): string {
    const start = this.#at;
    const length = expected.length;
    if (length < 0x80 && this.#end - start > length && this.#bytes[start] === length) {
      let i = 0;
      for (; i < length; i++) {
        const byte = this.#bytes[start + 1 + i] as number; // in range
        if (byte !== expected.charCodeAt(i) || byte >= 0x80) break;
      }
      if (i === length) {
        this.#at = start + 1 + length;
        return expected;
      }
    }
    return this.text();
  }

  /** Fails unless every byte was read. Trailing bytes mean damage or another format. */
  end(): void {
    if (this.#at !== this.#end) throw new DecodeError(`${this.#end - this.#at} B are left over`);
  }
}

export function sameBytes(one: Uint8Array, other: Uint8Array): boolean {
  return one.length === other.length && one.every((byte, at) => byte === other[at]);
}
