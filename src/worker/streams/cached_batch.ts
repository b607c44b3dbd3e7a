/**
 * Reads cached bytes for a client.
 * @module
 */

import { CHUNK_BYTES, LONG_CHUNK_BYTES, PAGE_BYTES } from "../../base/common/limits.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import { lengthOfAll, type Payload } from "../../data_plane/payload.ts";
import { Routing } from "../../network/proto/gen/rockpool_internal.ts";
import type { ColdBlock } from "../fetch/cold_block.ts";
import type { Demand } from "../fetch/fetcher.ts";
import type { Span } from "../fetch/ordered_read.ts";
import type { BlockReader } from "../store/block_reader.ts";
import type { Batch, BlockRange, ReadDeps } from "./read_types.ts";

/** Clients may ask for chunks of one byte, so bounding a batch's bytes is not enough. */
const BATCH_MESSAGES_MAX = 64;
/** More than a stream sends ahead of a reader that has stopped. */
const SEQUENTIAL_BYTES = 8 * CHUNK_BYTES;

/**
 * Streams ask for the rest of a block however little they will read: Alluxio's always, a mount's
 * after a seek. Other requests are taken at their word.
 */
export function demandOf(
  range: BlockRange,
  block: ColdBlock,
  { startBytes, endBytes }: Span,
): Demand {
  const isExact =
    range.endBytes < block.lengthBytes || (range.startBytes === 0 && !range.isOfAlluxio);
  const promisedBytes = isExact ? Math.min(range.endBytes, block.lengthBytes) : 0;
  const { startBytes: firstBytes, isScan, isInPlace } = range;
  return { startBytes, endBytes, promisedBytes, firstBytes, isScan, isInPlace };
}

export function isOfPeer({ routing }: BlockRange): boolean {
  return routing === Routing.OWNER || routing === Routing.CHILD;
}

/**
 * Reads the first bytes of a span, up to a chunk.
 * @param followed the block, if read-ahead may follow this reader
 */
export async function readCached(
  reader: BlockReader,
  range: BlockRange,
  followed: ColdBlock | null,
  span: Span,
  deps: ReadDeps,
): Promise<Batch> {
  const { startBytes, endBytes } = firstBatchOf(span, range, BATCH_MESSAGES_MAX);
  const lengthBytes = Math.min(endBytes - startBytes, dataPlane().pool.chunkBytes);
  const payload = await reader.read(startBytes, lengthBytes, range.isVerifiedByReader);
  if (followed === null) return { pieces: [payload], origin: "cache" };
  return followedBatch([payload], startBytes, range, followed, deps);
}

/** The same without the disk; null unless the bytes were read ahead and are still in memory. */
export function takeUnread(
  range: BlockRange,
  followed: ColdBlock | null,
  span: Span,
  deps: ReadDeps,
): Batch | null {
  if (followed === null) return null;
  const pieces = deps.fetcher.takeUnread(followed, firstBatchOf(span, range, BATCH_MESSAGES_MAX));
  return pieces && followedBatch(pieces, span.startBytes, range, followed, deps);
}

function followedBatch(
  pieces: readonly Payload[],
  startBytes: number,
  range: BlockRange,
  block: ColdBlock,
  { fetcher, store }: ReadDeps,
): Batch {
  const served = { startBytes, endBytes: startBytes + lengthOfAll(pieces) };
  if (!fetcher.noteCachedRead(block, demandOf(range, block, served)))
    return { pieces, origin: "cache" };
  return { pieces, origin: store.isExtra(block.id) ? "peer" : "store" };
}

/** A batch ends with a page, so that the next ones keep their stored checksums. */
export function firstBatchOf(span: Span, range: BlockRange, messageCount = 1): Span {
  const { startBytes } = span;
  const batchBytes = Math.min(batchBytesMaxOf(range), batchBytesAt(startBytes, range));
  const lengthBytes = Math.min(
    batchBytes - (startBytes % PAGE_BYTES),
    range.chunkBytes * messageCount,
  );
  return { startBytes, endBytes: Math.min(span.endBytes, startBytes + lengthBytes) };
}

/**
 * A reader in place gets no bytes, and opens the block's file for each message. So its batches are
 * long, unless memory is short.
 */
function batchBytesMaxOf({ isInPlace }: BlockRange): number {
  const { chunkBytes } = dataPlane().pool;
  return isInPlace && chunkBytes >= CHUNK_BYTES ? LONG_CHUNK_BYTES : chunkBytes;
}

/** After a seek, a client may want only a few bytes: see `demandOf`. */
function batchBytesAt(positionBytes: number, range: BlockRange): number {
  const isAfterSeek = range.startBytes > 0 && !isOfPeer(range) && range.routing !== Routing.HOLDER;
  const isEarly = isAfterSeek && positionBytes - range.startBytes < SEQUENTIAL_BYTES;
  return isEarly ? CHUNK_BYTES : Math.max(CHUNK_BYTES, range.chunkBytes);
}
