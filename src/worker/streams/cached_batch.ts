/**
 * Turns cached bytes into messages for a reader.
 * @module
 */
import { Routing } from "../../proto/gen/rockpool_internal.ts";
import type { ColdBlock } from "../fetch/cold_block.ts";
import type { Span } from "../fetch/extents.ts";
import type { Demand } from "../fetch/fetcher.ts";
import type { BlockReader } from "../store/block_reader.ts";
import type { Batch, BlockRange, ReadDeps } from "./block_source.ts";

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

export function isOfPeer({ routing }: BlockRange): boolean {
  return routing === Routing.OWNER || routing === Routing.CHILD;
}

/**
 * Reads the first bytes of a span, as many as fit into a slot.
 * @param followed the block, if read-ahead may follow this reader
 */
export async function readCached(
  reader: BlockReader,
  range: BlockRange,
  followed: ColdBlock | null,
  span: Span,
  deps: ReadDeps,
): Promise<Batch> {
  const { startBytes } = span;
  if (reader.isFar) await reader.fetch(startBytes);
  const { messages, lengthBytes } = await readMessages(reader, span, range.chunkBytes, deps);
  const served = { startBytes, endBytes: startBytes + lengthBytes };
  if (
    followed === null ||
    !deps.fetcher.noteCachedRead(followed, demandOf(range, followed, served))
  )
    return { messages, lengthBytes, origin: "cache" };
  return { messages, lengthBytes, origin: deps.store.isExtra(followed.id) ? "peer" : "store" };
}

/** As {@link readCached}, without read-ahead. */
export async function readMessages(
  reader: BlockReader,
  { startBytes, endBytes }: Span,
  chunkBytes: number,
  { slots, frames }: Pick<ReadDeps, "slots" | "frames">,
): Promise<Omit<Batch, "origin">> {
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
