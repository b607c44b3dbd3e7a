/**
 * The twin of `asm/block.ts` in JavaScript, for `rockpool.core=js` and as its reference in tests.
 * @module
 */
import { PAGE_BYTES } from "../common/limits.ts";
import {
  type BlockKernel,
  CHUNK_MESSAGE_BYTES_MAX,
  type ChunkTag,
  PAGE_ENTRY_BYTES,
  pageCountOf,
} from "./block_kernel.ts";
import { crc32c } from "./fallback.ts";

const POLYNOMIAL = 0x82f63b78;
const ONE = 0x8000_0000;
const DATA_TAG = [0x0a];
const CRCS_TAG = [0xc2, 0x3e];

function pageCrcs(bytes: Uint8Array): Uint32Array {
  const crcs = new Uint32Array(pageCountOf(bytes.length));
  for (let page = 0; page < crcs.length; page++)
    crcs[page] = crc32c(bytes.subarray(page * PAGE_BYTES, (page + 1) * PAGE_BYTES));
  return crcs;
}

const bytesOf = ({ buffer, byteOffset, byteLength }: Uint32Array) =>
  Buffer.from(buffer, byteOffset, byteLength);

function varint(value: number): number[] {
  return value < 0x80 ? [value] : [(value & 0x7f) | 0x80, ...varint(value >>> 7)];
}

function frameChunk(tag: ChunkTag, dataBytes: number, crcs: Uint32Array | null): Buffer {
  const sent = crcs?.length ? [...CRCS_TAG, ...varint(crcs.byteLength), ...bytesOf(crcs)] : [];
  const fields = [...sent, ...DATA_TAG, ...varint(dataBytes)];
  return Buffer.from([tag, ...varint(fields.length + dataBytes), ...fields]);
}

class FieldReader {
  at = 0;
  readonly #bytes: Uint8Array;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  get leftBytes(): number {
    return this.#bytes.length - this.at;
  }

  takes(tag: readonly number[]): boolean {
    const isThere = tag.every((byte, index) => this.#bytes[this.at + index] === byte);
    if (isThere) this.at += tag.length;
    return isThere;
  }

  /** A varint of at most four bytes; Infinity when there is none. */
  length(): number {
    for (let value = 0, shift = 0; shift < 28 && this.leftBytes > 0; shift += 7) {
      const byte = this.#bytes[this.at++] as number; // before the end
      value |= (byte & 0x7f) << shift;
      if (byte < 0x80) return value;
    }
    return Infinity;
  }

  takesLastField(tag: readonly number[]): boolean {
    return this.takes(tag) && this.length() === this.leftBytes;
  }
}

const decodeChunk: BlockKernel["decodeChunk"] = (message, tag) => {
  const fields = new FieldReader(message);
  if (message.length > CHUNK_MESSAGE_BYTES_MAX || !fields.takesLastField([tag])) return null;
  const hasCrcs = fields.takes(CRCS_TAG);
  const sentBytes = hasCrcs ? fields.length() : 0;
  if (sentBytes > fields.leftBytes) return "damaged";
  const sent = message.subarray(fields.at, fields.at + sentBytes);
  fields.at += sentBytes;
  if (!fields.takesLastField(DATA_TAG)) return hasCrcs ? "damaged" : null;
  const crcs = pageCrcs(message.subarray(fields.at));
  return hasCrcs && !bytesOf(crcs).equals(sent) ? "damaged" : { dataOffset: fields.at, crcs };
};

function multiply(left: number, right: number): number {
  let product = 0;
  for (let rest = left | 0, term = right; rest !== 0; rest <<= 1) {
    product ^= term & (rest >> 31);
    term = (term >>> 1) ^ (POLYNOMIAL & -(term & 1));
  }
  return product;
}

function shiftOf(bytes: number): number {
  let power = ONE;
  for (let rest = bytes, square = ONE >>> 8; rest !== 0; rest >>>= 1) {
    if (rest & 1) power = multiply(power, square);
    square = multiply(square, square);
  }
  return power;
}

function combineCrcs(crcs: Uint32Array, lengthBytes: number, seed = 0): number {
  const wholeCount = Math.floor(lengthBytes / PAGE_BYTES);
  const pageShift = shiftOf(PAGE_BYTES);
  const append = (crc: number, next: number, page: number) =>
    multiply(crc, page < wholeCount ? pageShift : shiftOf(lengthBytes % PAGE_BYTES)) ^ next;
  return crcs.reduce(append, seed) >>> 0;
}

function encodePageTable(crcs: Uint32Array): Buffer {
  const entries = Buffer.allocUnsafe(PAGE_ENTRY_BYTES * crcs.length);
  for (const [page, crc] of crcs.entries()) {
    entries.writeUInt32LE(crc, PAGE_ENTRY_BYTES * page);
    entries.writeInt32LE(~crc, PAGE_ENTRY_BYTES * page + 4);
  }
  return entries;
}

const decodePageTable: BlockKernel["decodePageTable"] = ({ buffer, byteOffset, length }) => {
  const entries = new DataView(buffer, byteOffset, length);
  const crcs = new Uint32Array(length / PAGE_ENTRY_BYTES);
  const bitmap = new Uint8Array(Math.ceil(crcs.length / 8));
  for (let page = 0, at = 0; at < length; page++, at += PAGE_ENTRY_BYTES) {
    crcs[page] = entries.getUint32(at, true);
    if (entries.getInt32(at, true) === ~entries.getInt32(at + 4, true))
      bitmap[page >> 3] = (bitmap[page >> 3] ?? 0) | (1 << (page & 7));
  }
  return { crcs, bitmap };
};

export const JS_BLOCK_KERNEL: BlockKernel = {
  flavour: "js",
  crc32c,
  pageCrcs,
  combineCrcs,
  frameChunk,
  decodeChunk,
  encodePageTable,
  decodePageTable,
};
