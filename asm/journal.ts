/**
 * The journal's encoders: a batch of the log (drawn in src/consensus/journal/log/record.ts) and a frame with entries for a peer
 * (src/consensus/journal/peers/peer_frame.ts). Each is made by one call, in the memory from which it is written or sent. That
 * memory is shared with the disk's thread.
 *
 * The host copies the payloads in, and describes them in the arena of `crc32c.ts`:
 *
 *     0x10000  16 KiB  SHIFTS: 4096 u32, what n zeros multiply the register of a CRC by
 *     0x30000 128 KiB  RECORDS: 4096 rows of four f64: type, index, term, length of the payload
 *     0x50000          the host's: one batch, and the frames that sockets have yet to take
 *
 * Indexes and terms arrive as f64, since the host would have to allocate a BigInt for each u64.
 * @module
 */
import { crc32c, init as initTables, POLYNOMIAL } from "./crc32c";
import { putVarint } from "./lib/varint";

export { scanRecords } from "./crc32c";

const SHIFTS: usize = 0x10000;
const SHIFTS_COUNT: usize = 4096;
const RECORDS: usize = 0x30000;
const ROW_BYTES: usize = 32;

const RECORD_HEADER_BYTES: usize = 28;
const RECORD_VERSION: u32 = 1;
const HEAD_PAYLOAD_BYTES: usize = 80;
const PAD: u32 = 6;
const BATCH_HEAD: u32 = 7;

const FRAME_HEADER_BYTES: usize = 20;
const FRAME_VERSION: u32 = 3;
const MESSAGE: u32 = 3;
const APPEND_ENTRIES: u8 = 5;

/** Fills the tables. Call once, before anything else. */
export function init(): void {
  initTables();
  let shift: u32 = 0x80000000; // x^0
  for (let count: usize = 0; count < SHIFTS_COUNT; count++) {
    store<u32>(SHIFTS + (count << 2), shift);
    for (let bit = 0; bit < 8; bit++) shift = timesX(shift);
  }
}

function timesX(register: u32): u32 {
  return (register >>> 1) ^ (POLYNOMIAL & (0 - (register & 1)));
}

/** As `crc32c` of `length` zeros, which are most of a small batch: one multiplication instead of reading them. */
function crc32cOfZeros(length: usize, seed: u32): u32 {
  if (length >= SHIFTS_COUNT) return crc32cOfZeros(length - SHIFTS_COUNT + 1, crc32cOfZeros(SHIFTS_COUNT - 1, seed));
  let register = ~seed;
  let product: u32 = 0;
  for (let shift = load<u32>(SHIFTS + (length << 2)); shift != 0; shift <<= 1) {
    product ^= register & (0 - (shift >>> 31));
    register = timesX(register);
  }
  return ~product;
}

function typeOf(row: usize): u32 {
  return <u32>load<f64>(row);
}

function indexOf(row: usize): u64 {
  return <u64>load<f64>(row, 8);
}

function termOf(row: usize): u64 {
  return <u64>load<f64>(row, 16);
}

function lengthOf(row: usize): usize {
  return <usize>load<f64>(row, 24);
}

/** Writes a record's header without its CRC. Returns the CRC of what it has written. */
function putHeader(at: usize, type: u32, index: u64, term: u64, length: usize): u32 {
  store<u32>(at, <u32>length);
  store<u32>(at, type | (RECORD_VERSION << 8), 4);
  store<u64>(at, index, 8);
  store<u64>(at, term, 16);
  return crc32c(at, 24, 0);
}

/** Writes the header before a payload that is in place. Returns the end of the record. */
function sealRecord(at: usize, type: u32, index: u64, term: u64, length: usize): usize {
  store<u32>(at, crc32c(at + RECORD_HEADER_BYTES, length, putHeader(at, type, index, term, length)), 24);
  return at + RECORD_HEADER_BYTES + length;
}

/** Makes a batch of `size` bytes around `count` payloads that are in place. Returns its chain. */
export function encodeBatch(
  batch: usize,
  size: usize,
  count: u32,
  previousChain: u32,
  batchNumber: f64,
  incarnation: u64,
  previousIndex: f64,
  previousTerm: f64,
  lastIndex: f64,
  lastTerm: f64,
  term: f64,
  commitIndex: f64,
  vote: u64,
  hasVote: u32,
): u32 {
  const head = batch + RECORD_HEADER_BYTES;
  const body = head + HEAD_PAYLOAD_BYTES;
  const end = batch + size;
  let at = body;
  for (let row = RECORDS; row < RECORDS + <usize>count*ROW_BYTES; row += ROW_BYTES)
    at = sealRecord(at, typeOf(row), indexOf(row), termOf(row), lengthOf(row));
  const zeros = at + RECORD_HEADER_BYTES;
  memory.fill(zeros, 0, end - zeros);
  store<u32>(at, crc32cOfZeros(end - zeros, putHeader(at, PAD, 0, 0, end - zeros)), 24);

  const chain = crc32cOfZeros(end - zeros, crc32c(body, zeros - body, previousChain));
  store<u32>(head, <u32>(end - body));
  store<u32>(head, previousChain, 4);
  store<u32>(head, chain, 8);
  store<u32>(head, count, 12);
  store<u64>(head, <u64>batchNumber, 16);
  store<u64>(head, incarnation, 24);
  store<u64>(head, <u64>previousIndex, 32);
  store<u64>(head, <u64>previousTerm, 40);
  store<u64>(head, <u64>term, 48);
  store<u64>(head, <u64>commitIndex, 56);
  store<u64>(head, vote, 64);
  store<u64>(head, <u64>hasVote, 72);
  sealRecord(batch, BATCH_HEAD, <u64>lastIndex, <u64>lastTerm, HEAD_PAYLOAD_BYTES);
  return chain;
}

/**
 * Makes the frame of an `appendEntries` with `count` entries. Their payloads lie end to end at `payloads`, far enough
 * behind `frame` for all other fields, and move forward into place. Returns the frame's length.
 */
export function encodeAppend(
  frame: usize,
  payloads: usize,
  count: u32,
  sequence: f64,
  sender: u64,
  receiver: u64,
  term: f64,
  prevLogIndex: f64,
  prevLogTerm: f64,
  leaderCommit: f64,
): usize {
  const body = frame + FRAME_HEADER_BYTES;
  store<u8>(body, APPEND_ENTRIES);
  let at = putVarint(body + 1, sender);
  at = putVarint(at, receiver);
  at = putVarint(at, <u64>term);
  at = putVarint(at, <u64>prevLogIndex);
  at = putVarint(at, <u64>prevLogTerm);
  at = putVarint(at, count);
  let payload = payloads;
  for (let row = RECORDS; row < RECORDS + <usize>count*ROW_BYTES; row += ROW_BYTES) {
    const length = lengthOf(row);
    at = putVarint(at, indexOf(row));
    at = putVarint(at, termOf(row));
    store<u8>(at, <u8>typeOf(row));
    at = putVarint(at + 1, length);
    memory.copy(at, payload, length);
    at += length;
    payload += length;
  }
  at = putVarint(at, <u64>leaderCommit);

  store<u32>(frame, <u32>(at - body));
  store<u32>(frame, MESSAGE | (FRAME_VERSION << 8), 4);
  store<u64>(frame, <u64>sequence, 8);
  store<u32>(frame, crc32c(body, at - body, crc32c(frame, 16, 0)), 16);
  return at - frame;
}
