/**
 * Reads protobuf's wire format. The generated decoders call it.
 *
 * A tag is a varint of `fieldNumber << 3 | wireType`; wire types are 0 varint, 1 eight bytes, 2
 * length and bytes, 5 four bytes. Groups (3, 4) are refused: Rockpool's messages have none, and
 * groups can nest without limit. Messages cannot, since none contains itself. Nothing reads past
 * `end`: invalid input causes a DecodeError. Byte fields are views of the input.
 * @module
 */
import { isUtf8 } from "node:buffer";
import { DecodeError } from "../../base/common/bytes.ts";

const TWO_32 = 4_294_967_296;
/** Shorter texts are decoded by a loop, which is faster than a call into the runtime. */
const SHORT_TEXT_BYTES = 16;
/**
 * Most elements of a repeated message field. An empty message takes 2 bytes on the wire and 100
 * times that in memory, so a small request could otherwise need very much memory.
 */
export const REPEATED_MESSAGES_MAX = 1_048_576;

export class WireReader {
  readonly #bytes: Buffer;
  /** The two halves of the last 64-bit varint. */
  #low = 0;
  #high = 0;
  at = 0;
  /** End of the message that is being read. */
  end: number;

  constructor(bytes: Uint8Array) {
    this.#bytes = Buffer.isBuffer(bytes)
      ? bytes
      : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    this.end = bytes.length;
  }

  #byte(): number {
    if (this.at >= this.end) throw new DecodeError("A message ends in the middle of a field");
    return this.#bytes[this.at++] as number;
  }

  /** Skips `lengthBytes` bytes. @returns the position of the first one */
  #advance(lengthBytes: number): number {
    const at = this.at;
    if (lengthBytes > this.end - at)
      throw new DecodeError(`A field claims ${lengthBytes} B, ${this.end - at} B are left`);
    this.at = at + lengthBytes;
    return at;
  }

  /** The low 32 bits of a varint, unsigned. */
  uint32(): number {
    let byte = this.#byte();
    let value = byte & 0x7f;
    for (let shift = 7; byte >= 0x80; shift += 7) {
      if (shift > 63) throw new DecodeError("A varint has more than 10 bytes");
      byte = this.#byte();
      if (shift < 32) value |= (byte & 0x7f) << shift;
    }
    return value >>> 0;
  }

  int32(): number {
    return this.uint32() | 0;
  }

  bool(): boolean {
    this.#varint64();
    return this.#low !== 0 || this.#high !== 0;
  }

  #varint64(): void {
    let low = 0;
    let high = 0;
    for (let shift = 0; shift < 70; shift += 7) {
      const byte = this.#byte();
      const bits = byte & 0x7f;
      if (shift < 28) low |= bits << shift;
      else if (shift === 28) {
        low |= bits << 28;
        high = bits >>> 4;
      } else high |= bits << (shift - 32);
      if (byte < 0x80) {
        this.#low = low >>> 0;
        this.#high = high | 0;
        return;
      }
    }
    throw new DecodeError("A varint has more than 10 bytes");
  }

  int64(): bigint {
    this.#varint64();
    const high = this.#high;
    // Between -2^53 and 2^53 a double is exact, and one conversion is cheaper than two and a shift.
    if (high >= -0x20_0000 && high < 0x20_0000) return BigInt(high * TWO_32 + this.#low);
    return (BigInt(high) << 32n) | BigInt(this.#low);
  }

  /**
   * Exact up to 2^53, above that the nearest double. (Clients send the largest long for "no
   * limit".)
   */
  int64Number(): number {
    this.#varint64();
    return this.#high * TWO_32 + this.#low;
  }

  double(): number {
    return this.#bytes.readDoubleLE(this.#advance(8));
  }

  bytes(): Uint8Array {
    const length = this.uint32();
    const at = this.#advance(length);
    return new Uint8Array(this.#bytes.buffer, this.#bytes.byteOffset + at, length);
  }

  text(): string {
    const length = this.uint32();
    const at = this.#advance(length);
    const bytes = this.#bytes;
    if (length < SHORT_TEXT_BYTES) {
      let ascii = "";
      let i = 0;
      for (; i < length; i++) {
        const unit = bytes[at + i] as number;
        if (unit >= 0x80) break;
        ascii += String.fromCharCode(unit);
      }
      if (i === length) return ascii;
    }
    const text = bytes.toString("utf8", at, at + length);
    // The runtime replaces invalid UTF-8 by U+FFFD, so two different names could become equal.
    if (text.includes("\ufffd") && !isUtf8(bytes.subarray(at, at + length)))
      throw new DecodeError("A text field is not UTF-8");
    return text;
  }

  /** Limits the reader to a length-delimited field. @returns the value to pass to `leave` */
  enter(): number {
    const length = this.uint32();
    const outer = this.end;
    if (length > outer - this.at)
      throw new DecodeError(`A field claims ${length} B, ${outer - this.at} B are left`);
    this.end = this.at + length;
    return outer;
  }

  leave(outer: number): void {
    this.end = outer;
  }

  /** Skips an unknown field. */
  skip(tag: number): void {
    if (tag >>> 3 === 0) throw new DecodeError("A field has the number 0");
    switch (tag & 7) {
      case 0:
        this.#varint64();
        return;
      case 1:
        this.#advance(8);
        return;
      case 2:
        this.#advance(this.uint32());
        return;
      case 5:
        this.#advance(4);
        return;
      default:
        throw new DecodeError(`A field has the wire type ${tag & 7}`);
    }
  }
}

/** Appends to a repeated message field. @throws DecodeError beyond {@link REPEATED_MESSAGES_MAX} */
export function append<T>(list: T[], value: T): void {
  if (list.length >= REPEATED_MESSAGES_MAX)
    throw new DecodeError(`A field repeats more than ${REPEATED_MESSAGES_MAX} times`);
  list.push(value);
}
