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
  const block = isInUfs(range.ufs) ? coldBlockOf(range.blockId, range.ufs, range.endBytes) : null;
  const isHit = block === null || !fetcher.noteCachedRead(block, demandOf(range, block, span));
  counters[isHit ? "bytesReadLocal" : "bytesReadUfs"] += span.endBytes - span.startBytes;
  return isHit;
}

/** Reads the first bytes of a span, as many as fit into a slot. */
export async function readCached(
  reader: BlockReader,
  range: BlockRange,
  { startBytes, endBytes }: Span,
  deps: ReadDeps,
): Promise<Batch> {
  const { slots, frames } = deps;
  if (reader.isFar) await reader.fetch(startBytes);
  const slot = slots.take() ?? (await slots.whenFree());
  let isKept = false;
  try {
    const wanted = Math.min(endBytes - startBytes, range.chunkBytes * BATCH_MESSAGES_MAX);
    const verified = await reader.read(slot, startBytes, wanted);
    const { length: lengthBytes } = verified;
    const isHit = countRead(range, { startBytes, endBytes: startBytes + lengthBytes }, deps);
    const whole = lengthBytes <= range.chunkBytes ? frames.inSlot(slot, verified) : null;
    isKept = whole !== null;
    if (whole !== null) return { messages: [{ ...whole, lengthBytes }], lengthBytes, isHit };
    const messages: Batch["messages"][number][] = [];
    for (let at = 0; at < verified.length; at += range.chunkBytes) {
      const data = verified.subarray(at, at + range.chunkBytes);
      messages.push({ ...frames.framed(data), lengthBytes: data.length });
    }
    return { messages, lengthBytes, isHit };
  } finally {
    if (!isKept) slots.release(slot);
  }
}
