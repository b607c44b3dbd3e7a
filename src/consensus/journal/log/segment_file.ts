/**
 * Segments of the write-ahead log: files of fixed size, filled with zeros before they are used, so
 * that fdatasync has no metadata to write (3 to 10 times faster than a growing file). Layout:
 * record.ts.
 * @module
 */
import { join } from "node:path";
import { RockpoolError } from "../../../base/common/errors.ts";
import { type JournalFile, type JournalFileSystem, writeFully } from "./file_system.ts";
import {
  BATCH_HEAD_BYTES,
  type BatchHead,
  type Crc32c,
  DESCRIPTORS_OFFSET,
  decodeIdentity,
  encodeIdentity,
  readBatchHeadAt,
  readRecord,
  type SegmentIdentity,
  viewOf,
  WAL_PAGE_BYTES,
  type WalRecord,
} from "./record.ts";
import { type SegmentBytes, WINDOW_BYTES } from "./segment_window.ts";

export const SEGMENT_BYTES = 64 * 1024 * 1024;
const DESCRIPTORS_MAX = 240;
/**
 * Linux caches a file in folios as large as the writes that made it, and ext4 walks all blocks of a
 * folio for each write into it. So zeros are written in small pieces.
 */
const ZEROS_BYTES = 64 * 1024;
/** The log's own fdatasync never waits for more zeros than these. */
const UNSYNCED_BYTES_MAX = 1024 * 1024;
const SEGMENT_NAME = /^wal-(\d{16})$/;
const UNFINISHED_NAME = /^wal-\d{16}\.preparing$/;

export function segmentName(sequence: number): string {
  return `wal-${String(sequence).padStart(16, "0")}`;
}

/** Sequences of the segments in a folder, sorted. */
export function listSegments(fileSystem: JournalFileSystem, folder: string): number[] {
  return fileSystem
    .listSync(folder)
    .map((name) => SEGMENT_NAME.exec(name)?.[1])
    .filter((digits) => digits !== undefined)
    .map(Number)
    .sort((a, b) => a - b);
}

/** Removes files that a crash during `prepareSegment` left. */
export function removeUnfinished(fileSystem: JournalFileSystem, folder: string): void {
  for (const name of fileSystem.listSync(folder))
    if (UNFINISHED_NAME.test(name)) fileSystem.removeSync(join(folder, name));
}

/**
 * Offset of the first batch: after two identities and one descriptor slot for each eight pages, 2
 * to 240 of them.
 */
export function dataOffsetOf(segmentBytes: number): number {
  const slots = Math.floor(segmentBytes / WAL_PAGE_BYTES / 8);
  return DESCRIPTORS_OFFSET + Math.min(DESCRIPTORS_MAX, Math.max(2, slots)) * WAL_PAGE_BYTES;
}

/** Makes a segment full of zeros. It gets its final name only once it is durable. */
export async function prepareSegment(
  fileSystem: JournalFileSystem,
  folder: string,
  sequence: number,
  segmentBytes: number,
): Promise<JournalFile> {
  const path = join(folder, segmentName(sequence));
  const unfinished = `${path}.preparing`;
  const file = await fileSystem.create(unfinished);
  let isNamed = false;
  try {
    const zeros = new Uint8Array(Math.min(ZEROS_BYTES, segmentBytes));
    for (let at = 0; at < segmentBytes; at += zeros.length) {
      const end = Math.min(at + zeros.length, segmentBytes);
      await writeFully(file, zeros.subarray(0, end - at), at);
      if (end % UNSYNCED_BYTES_MAX === 0 || end === segmentBytes) await file.datasync();
    }
    await fileSystem.rename(unfinished, path);
    isNamed = true;
    await fileSystem.syncFolder(folder);
    return file;
  } catch (error) {
    file.close();
    // On a full disk the unfinished file would hold the last free bytes.
    if (!isNamed) fileSystem.removeSync(unfinished);
    throw error;
  }
}

/** Writes both copies of the identity. They must be durable before the first batch is written. */
export async function writeIdentity(
  file: JournalFile,
  identity: SegmentIdentity,
  crc32c: Crc32c,
): Promise<void> {
  const page = encodeIdentity(identity, crc32c);
  await writeFully(file, page, 0);
  await writeFully(file, page, WAL_PAGE_BYTES);
}

/**
 * @param slot a rising number. Slots are used in turn, so a torn write never destroys the only
 * descriptor
 */
export function slotOffset({ dataOffset }: SegmentIdentity, slot: number): number {
  const slots = (dataOffset - DESCRIPTORS_OFFSET) / WAL_PAGE_BYTES;
  return DESCRIPTORS_OFFSET + (slot % slots) * WAL_PAGE_BYTES;
}

/** The first valid copy of the identity; null when there is none. */
export function readIdentity(bytes: Uint8Array, crc32c: Crc32c): SegmentIdentity | null {
  const first = decodeIdentity(bytes.subarray(0, WAL_PAGE_BYTES), crc32c);
  return first ?? decodeIdentity(bytes.subarray(WAL_PAGE_BYTES, 2 * WAL_PAGE_BYTES), crc32c);
}

/** The end of a log's last sound batch. */
export type ChainPoint = {
  readonly offsetBytes: number;
  readonly chain: number;
  readonly batchNumber: number;
  /** Offset of the last batch; where reading began when there is none. */
  readonly lastBatchOffset: number;
};

/** The first batch to read: its offset, and the chain that it must continue. */
export type ScanStart = {
  readonly offsetBytes: number;
  readonly previousChain: number;
  readonly firstBatchNumber: number;
};

export type BatchVisitor = {
  /** The payload is valid during the call only. */
  readonly record: (record: WalRecord, offsetBytes: number) => void;
  /** Called after the records of the batch. */
  readonly batch: (head: BatchHead, offsetBytes: number) => void;
};

/** Starts at the segment's first batch. */
export function startOf(identity: SegmentIdentity): ScanStart {
  const { dataOffset, previousChain, firstBatchNumber } = identity;
  return { offsetBytes: dataOffset, previousChain, firstBatchNumber };
}

/**
 * The batch at an offset, if it is complete and its body matches the chain in its head. The bytes
 * are valid until the next read.
 */
export function readWholeBatch(
  segment: SegmentBytes,
  at: number,
  head: BatchHead,
  crc32c: Crc32c,
): Uint8Array | null {
  const sizeBytes = BATCH_HEAD_BYTES + head.bodyBytes;
  if (at + sizeBytes > segment.sizeBytes) return null;
  const batch = segment.read(at, sizeBytes);
  const isWhole = crc32c(batch.subarray(BATCH_HEAD_BYTES), head.previousChain) === head.chain;
  return isWhole ? batch : null;
}

/**
 * Visits the records of every batch that continues the chain, in order.
 * @returns the end of the last such batch; the caller judges the bytes after it
 * @throws RockpoolError DATA_LOSS when a sound batch holds a record that this version does not know
 */
export function scanBatches(
  segment: SegmentBytes,
  path: string,
  incarnation: bigint,
  start: ScanStart,
  crc32c: Crc32c,
  visit: BatchVisitor,
): ChainPoint {
  let at = start.offsetBytes;
  let chain = start.previousChain;
  let batchNumber = start.firstBatchNumber - 1;
  let lastBatchOffset = at;
  for (;;) {
    const headBytes = segment.read(at, BATCH_HEAD_BYTES);
    const head = readBatchHeadAt(headBytes, 0, incarnation, crc32c);
    if (head === null || head.previousChain !== chain || head.batchNumber !== batchNumber + 1)
      break;
    const batch = readWholeBatch(segment, at, head, crc32c);
    if (batch === null) break;
    const view = viewOf(batch);
    for (let next = BATCH_HEAD_BYTES; next < batch.length;) {
      const found = readSound(batch, view, next, at, path, crc32c);
      if (found.record.kind !== "pad") visit.record(found.record, at + next);
      next += found.sizeBytes;
    }
    visit.batch(head, at);
    lastBatchOffset = at;
    at += batch.length;
    chain = head.chain;
    batchNumber = head.batchNumber;
  }
  return { offsetBytes: at, chain, batchNumber, lastBatchOffset };
}

function readSound(
  batch: Uint8Array,
  view: DataView,
  at: number,
  batchOffset: number,
  path: string,
  crc32c: Crc32c,
) {
  try {
    return readRecord(batch, at, crc32c, "chained", view);
  } catch (cause) {
    throw unreadableRecord(path, batchOffset + at, cause);
  }
}

/**
 * The error for a record with a valid checksum that cannot be decoded: another version wrote it.
 */
export function unreadableRecord(path: string, offsetBytes: number, cause: unknown): RockpoolError {
  return new RockpoolError(
    "DATA_LOSS",
    `Journal file ${path} holds a sound record at byte ${offsetBytes} that this version cannot read`,
    "Start the version of the program that wrote the journal, or a newer one",
    { cause },
  );
}

/** True when the file holds any batch of the journal `incarnation`. */
export function holdsBatches(segment: SegmentBytes, incarnation: bigint, crc32c: Crc32c): boolean {
  for (let at = DESCRIPTORS_OFFSET; at < segment.sizeBytes; at += WAL_PAGE_BYTES)
    if (readBatchHeadAt(segment.read(at, BATCH_HEAD_BYTES), 0, incarnation, crc32c) !== null)
      return true;
  return false;
}

const ZERO_PAGE = Buffer.alloc(WAL_PAGE_BYTES);

/** End of the last page in [from, to) that is not all zeros; `from` when all are. */
export function endOfBytes(segment: SegmentBytes, from: number, to: number): number {
  for (let windowEnd = to; windowEnd > from; windowEnd -= WINDOW_BYTES) {
    const windowStart = Math.max(from, windowEnd - WINDOW_BYTES);
    const bytes = segment.read(windowStart, windowEnd - windowStart);
    for (let end = bytes.length; end > 0; end -= WAL_PAGE_BYTES) {
      const start = Math.max(0, end - WAL_PAGE_BYTES);
      if (ZERO_PAGE.compare(bytes, start, end, 0, end - start) !== 0) return windowStart + end;
    }
  }
  return from;
}
