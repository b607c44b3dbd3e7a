/**
 * The copy of a short batch in a descriptor slot.
 *
 * Until a batch has its descriptor, damage to it looks like a torn write. So it is acknowledged
 * only when a second page witnesses it. Most batches fit behind the descriptor that is written with
 * them, and are witnessed without a second fdatasync. In the slot's page, little-endian:
 * ```
 * 128 u32 CRC-32C of 132..4096   132 u32 offset of the batch in its segment
 * 136 the batch, without the last 136 zeros of its pad
 * ```
 * @module
 */
import { writeFully } from "./file_system.ts";
import {
  BATCH_HEAD_BYTES,
  type Crc32c,
  DESCRIPTORS_OFFSET,
  decodeDescriptor,
  readBatchHeadAt,
  type SegmentIdentity,
  viewOf,
  WAL_PAGE_BYTES,
} from "./record.ts";
import { readWholeBatch } from "./segment_file.ts";
import { type SegmentBytes, WindowBuffer } from "./segment_window.ts";
import type { WalOptions } from "./wal_options.ts";
import { findSegments, withSegment } from "./wal_scan.ts";

const CRC_AT = 128;
const OFFSET_AT = 132;
const BATCH_AT = 136;
const COPIED_BYTES = WAL_PAGE_BYTES - BATCH_AT;
const LEFT_OUT = Buffer.alloc(BATCH_AT);

type Copy = {
  readonly batchNumber: number;
  readonly offsetBytes: number;
  readonly bytes: Uint8Array;
};

/** Puts the copy of a batch into the page of a slot. @returns false when it is too long */
export function putCopy(
  page: Uint8Array,
  batch: Uint8Array,
  offsetBytes: number,
  crc32c: Crc32c,
): boolean {
  if (LEFT_OUT.compare(batch, COPIED_BYTES) !== 0) return false;
  const view = viewOf(page);
  view.setUint32(OFFSET_AT, offsetBytes, true);
  page.set(batch.subarray(0, COPIED_BYTES), BATCH_AT);
  view.setUint32(CRC_AT, crc32c(page.subarray(OFFSET_AT)), true);
  return true;
}

function copyIn(page: Uint8Array, incarnation: bigint, crc32c: Crc32c): Copy | null {
  const head = readBatchHeadAt(page, BATCH_AT, incarnation, crc32c);
  if (head === null) return null;
  const view = viewOf(page);
  if (view.getUint32(CRC_AT, true) !== crc32c(page.subarray(OFFSET_AT))) return null;
  const bytes = new Uint8Array(WAL_PAGE_BYTES);
  bytes.set(page.subarray(BATCH_AT));
  return { batchNumber: head.batchNumber, offsetBytes: view.getUint32(OFFSET_AT, true), bytes };
}

/** The copy of a segment's newest batch, if no descriptor proves that batch or a later one. */
function unprovenCopy(segment: SegmentBytes, identity: SegmentIdentity, crc32c: Crc32c) {
  const { incarnation, dataOffset, firstBatchNumber } = identity;
  let proven = firstBatchNumber - 1;
  let newest: Copy | null = null;
  for (let at = DESCRIPTORS_OFFSET; at < dataOffset; at += WAL_PAGE_BYTES) {
    const page = segment.read(at, WAL_PAGE_BYTES);
    const descriptor = decodeDescriptor(page, crc32c);
    if (descriptor?.incarnation === incarnation) proven = Math.max(proven, descriptor.batchNumber);
    const copy = copyIn(page, incarnation, crc32c);
    if (copy !== null && copy.batchNumber > (newest?.batchNumber ?? 0)) newest = copy;
  }
  return newest !== null && newest.batchNumber > proven ? newest : null;
}

/** Whether the descriptor and the copy in a slot's page are each valid or missing. */
export function isSoundSlot(page: Uint8Array, incarnation: bigint, crc32c: Crc32c): boolean {
  const isBlank = (from: number, to?: number) =>
    page.subarray(from, to).every((byte) => byte === 0);
  return (
    (isBlank(0, CRC_AT) || decodeDescriptor(page, crc32c) !== null) &&
    (isBlank(CRC_AT) || copyIn(page, incarnation, crc32c) !== null)
  );
}

function hasBatchAt(segment: SegmentBytes, at: number, incarnation: bigint, crc32c: Crc32c) {
  const head = readBatchHeadAt(segment.read(at, BATCH_HEAD_BYTES), 0, incarnation, crc32c);
  return head !== null && readWholeBatch(segment, at, head, crc32c) !== null;
}

/**
 * Writes the newest batch again from its copy, if it is torn or damaged and has no descriptor.
 * Called before the log is read.
 */
export async function restoreNewestBatch(options: WalOptions): Promise<void> {
  const { fileSystem, folder, owner, crc32c } = options;
  const walk = { fileSystem, folder, owner, crc32c, window: new WindowBuffer() };
  const newest = findSegments(walk).findLast(({ kind }) => kind !== "unused");
  if (newest?.kind !== "used") return;
  const copy = withSegment(walk, newest.path, (segment) => {
    const found = unprovenCopy(segment, newest.identity, crc32c);
    if (found === null) return null;
    return hasBatchAt(segment, found.offsetBytes, owner.incarnation, crc32c) ? null : found;
  });
  if (copy === null) return;
  const file = fileSystem.openSync(newest.path, "readWrite");
  try {
    await writeFully(file, copy.bytes, copy.offsetBytes);
    await file.datasync();
  } finally {
    file.close();
  }
  options.onEvent({ kind: "batchRestored", path: newest.path, offsetBytes: copy.offsetBytes });
}
