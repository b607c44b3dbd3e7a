/**
 * The block kernel: checksums of pages, chunks on the wire, and page tables.
 * `src/base/kernels/block_kernel.ts` draws the formats, and `block_kernel_js.ts` is the twin.
 *
 * The memory is shared by the threads of a process. Each has its own instance, and calls
 * `moveScratch` with a region of its own (crc32c.ts). All other addresses are arguments.
 * @module
 */
import { crc32c } from "./crc32c";
import { putVarint, varintBytes } from "./lib/varint";

export { crc32c, init, moveScratch } from "./crc32c";

const POLYNOMIAL: u32 = 0x82f63b78;
/** The polynomial 1. Coefficients are reflected, so x is the next bit below. */
const ONE: u32 = 0x80000000;
/** Protobuf's tags of Chunk.data, and of Chunk.page_crcs as a little-endian u16. */
const DATA_TAG: u8 = 0x0a;
const CRCS_TAG: u16 = 0x3ec2;

const NO_CHUNK: i32 = 0;
const DAMAGED: i32 = -1;
const NO_LENGTH: u32 = 0xffffffff;

/** Writes the CRC of each page to `crcs`. The last page may be short. */
export function pageCrcs(from: usize, length: usize, pageBytes: usize, crcs: usize): void {
  const end = from + length;
  for (let at = from, to = crcs; at < end; at += pageBytes, to += 4)
    store<u32>(to, crc32c(at, min(end - at, pageBytes), 0));
}

/** Writes all of a chunk's message that precedes its data. Returns the length of that. */
export function frameChunk(into: usize, tag: u8, dataBytes: u32, crcs: usize, count: u32): usize {
  const crcsBytes = count << 2;
  const crcsField = count == 0 ? 0 : 2 + <u32>varintBytes(crcsBytes) + crcsBytes;
  store<u8>(into, tag);
  let at = putVarint(into + 1, crcsField + 1 + <u32>varintBytes(dataBytes) + dataBytes);
  if (count > 0) {
    store<u16>(at, CRCS_TAG);
    at = putVarint(at + 2, crcsBytes);
    memory.copy(at, crcs, crcsBytes);
    at += crcsBytes;
  }
  store<u8>(at, DATA_TAG);
  return putVarint(at + 1, dataBytes) - into;
}

/** Where `readLength` goes on. */
let cursor: usize = 0;

/** Reads a varint of at most four bytes; NO_LENGTH when none ends before `end`. */
function readLength(end: usize): u32 {
  let value: u32 = 0;
  for (let shift: u32 = 0; shift < 28 && cursor < end; shift += 7) {
    const byte = <u32>load<u8>(cursor++);
    value |= (byte & 0x7f) << shift;
    if (byte < 0x80) return value;
  }
  return NO_LENGTH;
}

/** Reads a tag and a length. Returns whether they begin a field that ends at `end`. */
function readLastField(tag: u8, end: usize): bool {
  if (cursor >= end || load<u8>(cursor++) != tag) return false;
  const length = <usize>readLength(end);
  return length == end - cursor;
}

/**
 * Finds the data of a chunk's message, writes the CRCs of its pages to `crcs`, and compares them
 * with those that the message has. Returns the offset of the data, NO_CHUNK or DAMAGED.
 */
export function decodeChunk(
  from: usize,
  length: usize,
  tag: u8,
  pageBytes: usize,
  crcs: usize,
): i32 {
  const end = from + length;
  cursor = from;
  if (!readLastField(tag, end)) return NO_CHUNK;
  const hasCrcs = end - cursor >= 2 && load<u16>(cursor) == CRCS_TAG;
  let sentBytes: usize = 0;
  if (hasCrcs) {
    cursor += 2;
    sentBytes = <usize>readLength(end);
    if (sentBytes > end - cursor) return DAMAGED;
  }
  const sent = cursor;
  cursor += sentBytes;
  if (!readLastField(DATA_TAG, end)) return hasCrcs ? DAMAGED : NO_CHUNK;
  const dataBytes = end - cursor;
  pageCrcs(cursor, dataBytes, pageBytes, crcs);
  const crcsBytes = ((dataBytes + pageBytes - 1) / pageBytes) << 2;
  if (hasCrcs && (sentBytes != crcsBytes || memory.compare(sent, crcs, crcsBytes) != 0))
    return DAMAGED;
  return <i32>(cursor - from);
}

/** The product of two polynomials, modulo that of the CRC. */
function multiply(left: u32, right: u32): u32 {
  let product: u32 = 0;
  for (let rest = left, term = right; rest != 0; rest <<= 1) {
    product ^= term & (<u32>(<i32>rest >> 31));
    term = (term >>> 1) ^ (POLYNOMIAL & (0 - (term & 1)));
  }
  return product;
}

/** x^(8 * bytes): appending so many bytes to a message multiplies its CRC by this. */
function shiftOf(bytes: u32): u32 {
  let power = ONE;
  for (let rest = bytes, square = ONE >>> 8; rest != 0; rest >>>= 1) {
    if (rest & 1) power = multiply(power, square);
    square = multiply(square, square);
  }
  return power;
}

/** The CRC of `length` bytes from those of their pages. `seed` is the CRC of what came before. */
export function combineCrcs(crcs: usize, length: u32, pageBytes: u32, seed: u32): u32 {
  const pageShift = shiftOf(pageBytes);
  let crc = seed;
  let at = crcs;
  for (let left = length; left >= pageBytes; left -= pageBytes, at += 4)
    crc = multiply(crc, pageShift) ^ load<u32>(at);
  const restBytes = length % pageBytes;
  return restBytes == 0 ? crc : multiply(crc, shiftOf(restBytes)) ^ load<u32>(at);
}

/** Writes the entries of a page table, four at a time: both arrays need room for a multiple of four. */
export function encodePageTable(crcs: usize, count: usize, entries: usize): void {
  for (let page: usize = 0; page < count; page += 4) {
    const values = v128.load(crcs + (page << 2));
    const complements = v128.not(values);
    v128.store(entries + (page << 3), i32x4.shuffle(values, complements, 0, 4, 1, 5));
    v128.store(entries + (page << 3), i32x4.shuffle(values, complements, 2, 6, 3, 7), 16);
  }
}

/** Splits entries into their CRCs and a bitmap of the valid ones, eight at a time. */
export function decodePageTable(entries: usize, count: usize, crcs: usize, bitmap: usize): void {
  for (let page: usize = 0; page < count; page += 8) {
    const low = decodeFour(entries + (page << 3), crcs + (page << 2));
    const high = decodeFour(entries + (page << 3) + 32, crcs + (page << 2) + 16);
    const wanted = (1 << <i32>min<usize>(count - page, 8)) - 1;
    store<u8>(bitmap + (page >> 3), <u8>((low | (high << 4)) & wanted));
  }
}

function decodeFour(entries: usize, crcs: usize): i32 {
  const first = v128.load(entries);
  const second = v128.load(entries, 16);
  const values = i32x4.shuffle(first, second, 0, 2, 4, 6);
  v128.store(crcs, values);
  return i32x4.bitmask(i32x4.eq(v128.not(values), i32x4.shuffle(first, second, 1, 3, 5, 7)));
}
