/**
 * Writes protobuf's wire format. The generated encoders call it.
 *
 * It writes from the end of its buffer towards the start. So the length of a nested message is
 * known when its prefix is written, and one pass is enough, without computing sizes or moving
 * bytes. Encoders therefore write fields in descending order of their numbers, and each value
 * before its tag; the result has the usual ascending order.
 * @module
 */
import { invariant } from "../../base/common/invariant.ts";

const TWO_32 = 4_294_967_296;
const TWO_63 = 2 ** 63;
const SCRATCH_BYTES = 64 * 1024;
/** A buffer that grew beyond this is dropped after use. */
const SCRATCH_BYTES_MAX = 1024 * 1024;
/** Shorter texts are encoded by a loop, which is faster than a call into the runtime. */
const SHORT_TEXT_CHARS = 32;

export class WireWriter {
  #bytes = Buffer.allocUnsafeSlow(SCRATCH_BYTES);
  /** Start of the written bytes, which reach to the end of the buffer. */
  #at = SCRATCH_BYTES;

  /** Bytes written so far. */
  get size(): number {
    return this.#bytes.length - this.#at;
  }

  #reserve(lengthBytes: number): number {
    if (lengthBytes > this.#at) this.#grow(lengthBytes);
    this.#at -= lengthBytes;
    return this.#at;
  }

  #grow(lengthBytes: number): void {
    const size = this.size;
    const grown = Buffer.allocUnsafeSlow(Math.max(2 * this.#bytes.length, size + lengthBytes));
    this.#bytes.copy(grown, grown.length - size, this.#at);
    this.#bytes = grown;
    this.#at = grown.length - size;
  }

  /** Writes a tag, a length or another small number. */
  uint32(value: number): void {
    if (value < 0x80) {
      const at = this.#reserve(1);
      this.#bytes[at] = value;
      return;
    }
    const count = value < 0x4000 ? 2 : value < 0x20_0000 ? 3 : value < 0x1000_0000 ? 4 : 5;
    this.#varint64(value, 0, count);
  }

  #varint64(low: number, high: number, count: number): void {
    const at = this.#reserve(count);
    const bytes = this.#bytes;
    let lowRest = low;
    let highRest = high;
    for (let i = 0; i < count - 1; i++) {
      bytes[at + i] = (lowRest & 0x7f) | 0x80;
      lowRest = ((lowRest >>> 7) | (highRest << 25)) >>> 0;
      highRest >>>= 7;
    }
    bytes[at + count - 1] = lowRest;
  }

  /** @param low, high unsigned halves */
  #halves(low: number, high: number): void {
    if (high === 0) this.uint32(low);
    else if (high < 0x8) this.#varint64(low, high, 5);
    else if (high < 0x400) this.#varint64(low, high, 6);
    else if (high < 0x2_0000) this.#varint64(low, high, 7);
    else if (high < 0x100_0000) this.#varint64(low, high, 8);
    else if (high < 0x8000_0000) this.#varint64(low, high, 9);
    else this.#varint64(low, high, 10);
  }

  int32(value: number): void {
    invariant((value | 0) === value, "an int32 field holds an integer of 32 bits");
    if (value >= 0) this.uint32(value);
    else this.#varint64(value >>> 0, 0xffff_ffff, 10);
  }

  bool(value: boolean): void {
    const at = this.#reserve(1);
    this.#bytes[at] = value ? 1 : 0;
  }

  int64(value: bigint): void {
    if (value >= 0n && value <= 0x1f_ffff_ffff_ffffn) {
      this.int64Number(Number(value));
      return;
    }
    const low = Number(BigInt.asUintN(32, value));
    const high = Number(BigInt.asUintN(32, value >> 32n));
    this.#halves(low, high);
  }

  /** Writes the largest or smallest value for numbers that exceed 64 bits. */
  int64Number(value: number): void {
    if (value >= 0 && value < TWO_32 && value >>> 0 === value) {
      this.uint32(value);
      return;
    }
    invariant(Number.isInteger(value), "an int64 field holds an integer");
    if (value >= TWO_63) this.#halves(0xffff_ffff, 0x7fff_ffff);
    else if (value < -TWO_63) this.#halves(0, 0x8000_0000);
    else {
      const high = Math.floor(value / TWO_32);
      this.#halves(value - high * TWO_32, high >>> 0);
    }
  }

  double(value: number): void {
    const at = this.#reserve(8);
    this.#bytes.writeDoubleLE(value, at);
  }

  /** Writes bytes as they are, such as encoded fields. */
  raw(value: Uint8Array): void {
    const at = this.#reserve(value.length);
    this.#bytes.set(value, at);
  }

  /** Writes the length and the bytes. */
  bytes(value: Uint8Array): void {
    this.raw(value);
    this.uint32(value.length);
  }

  /** Writes the length and the text as UTF-8. */
  text(value: string): void {
    const length = value.length;
    if (length < SHORT_TEXT_CHARS) {
      const at = this.#reserve(length);
      const bytes = this.#bytes;
      let i = 0;
      for (; i < length; i++) {
        const unit = value.charCodeAt(i);
        if (unit >= 0x80) break;
        bytes[at + i] = unit;
      }
      if (i === length) {
        this.uint32(length);
        return;
      }
      this.#at = at + length;
    }
    const lengthBytes = Buffer.byteLength(value, "utf8");
    const at = this.#reserve(lengthBytes);
    this.#bytes.write(value, at, "utf8");
    this.uint32(lengthBytes);
  }

  /** Writes the length of everything that was written since {@link size} was `sizeBefore`. */
  lengthSince(sizeBefore: number): void {
    this.uint32(this.size - sizeBefore);
  }

  /** Returns a copy of everything written, and empties the writer. */
  take(): Uint8Array {
    const taken = Buffer.allocUnsafe(this.size);
    this.#bytes.copy(taken, 0, this.#at);
    this.reset();
    return taken;
  }

  reset(): void {
    if (this.#bytes.length > SCRATCH_BYTES_MAX) this.#bytes = Buffer.allocUnsafeSlow(SCRATCH_BYTES);
    this.#at = this.#bytes.length;
  }
}

/** Shared by the whole thread. Encoding is synchronous, so no two calls use it at the same time. */
export const sharedWriter = new WireWriter();
