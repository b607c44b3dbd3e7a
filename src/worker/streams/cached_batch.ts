/**
 * Turns cached bytes into messages for a reader, and counts them as hit or miss.
 * @module
 */
import { type ColdBlock, coldBlockOf } from "../fetch/cold_block.ts";
import type { Span } from "../fetch/extents.ts";
import type { Demand } from "../fetch/fetcher.ts";
import type { BlockReader } from "../store/block_reader.ts";
import type { Batch, BlockRange, ReadDeps } from "./block_source.ts";
import { isInUfs } from "./cache_jobs.ts";

/** Clients may ask for chunks of one byte, so bounding a batch's bytes is not enough. */
const BATCH_MESSAGES_MAX = 64;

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
  return { startBytes, endBytes, promisedBytes, firstBytes: range.startBytes };
}

/** Bytes that were read ahead for this very reader are a miss. */
function countRead(range: BlockRange, span: Span, { fetcher, counters }: ReadDeps): boolean {
  const { blockId, ufs } = range;
  const isFollowed = isInUfs(ufs) && fetcher.follows(blockId, ufs, span.startBytes);
  const block = isFollowed ? coldBlockOf(blockId, ufs, range.endBytes) : null;
  const isHit = block === null || !fetcher.noteCachedRead(block, demandOf(range, block, span));
  counters[isHit ? "bytesReadLocal" : "bytesReadUfs"] += span.endBytes - span.startBytes;
  return isHit;
}

/** Reads the first bytes of a span, as many as fit into a slot. */
export async function readCached(
  reader: BlockReader,
  range: BlockRange,
  span: Span,
  deps: ReadDeps,
): Promise<Batch> {
  const { startBytes } = span;
  if (reader.isFar) await reader.fetch(startBytes);
  const { messages, lengthBytes } = await readMessages(reader, span, range.chunkBytes, deps);
  const isHit = countRead(range, { startBytes, endBytes: startBytes + lengthBytes }, deps);
  return { messages, lengthBytes, isHit };
}

/** As {@link readCached}, without counting. */
export async function readMessages(
  reader: BlockReader,
  { startBytes, endBytes }: Span,
  chunkBytes: number,
  { slots, frames }: Pick<ReadDeps, "slots" | "frames">,
): Promise<Omit<Batch, "isHit">> {
  const slot = slots.take() ?? (await slots.whenFree());
  const release = () => slots.release(slot);
  let isKept = false;
  try {
    const wanted = Math.min(endBytes - startBytes, chunkBytes * BATCH_MESSAGES_MAX);
    const { data, message } = await reader.readChunk(slot, startBytes, wanted);
    const { length: lengthBytes } = data;
    isKept = lengthBytes <= chunkBytes && frames.mayKeepSlot;
    if (isKept) return { messages: [{ message, release, lengthBytes }], lengthBytes };
    const messages: Batch["messages"][number][] = [];
    for (let at = 0; at < lengthBytes; at += chunkBytes) {
      const piece = data.subarray(at, at + chunkBytes);
      messages.push({ lengthBytes: piece.length, ...frames.framed(piece) });
    }
    return { messages, lengthBytes };
  } finally {
    if (!isKept) release();
  }
}
