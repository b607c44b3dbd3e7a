/**
 * The sources of a block that a worker persists or edits: its cache, else other workers, else the
 * under store.
 * @module
 */

import { RockpoolError } from "../../base/common/errors.ts";
import type { BlockId } from "../../base/common/ids.ts";
import { CHUNK_BYTES } from "../../base/common/limits.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import { releaseAll } from "../../data_plane/payload.ts";
import { Routing } from "../../network/proto/gen/rockpool_internal.ts";
import type { LeaderPort } from "../api/worker_api.ts";
import { coldBlockOf } from "../fetch/cold_block.ts";
import type { Pieces, Source, Span } from "../fetch/ordered_read.ts";
import { readInOrder } from "../fetch/ordered_read.ts";
import { peerKey } from "../peers/peers.ts";
import type { BlockStore } from "../store/block_store.ts";
import type { ReadDeps } from "./read_types.ts";

export type WholeBlockDeps = Pick<
  ReadDeps,
  "store" | "peers" | "storeFiles" | "fetcher" | "counters" | "onEvent"
> & { readonly leader: Pick<LeaderPort, "placesOf"> };

/**
 * Reads from `startBytes` to the block's end.
 * @throws RockpoolError DATA_LOSS when there is no undamaged copy; errors of the under store
 */
export async function* readWholeBlock(
  deps: WholeBlockDeps,
  blockId: BlockId,
  lengthBytes: number,
  startBytes = 0,
): Pieces {
  const reasons: string[] = [];
  const sources = sourcesOf(deps, blockId, (reason) => void reasons.push(reason));
  let at = startBytes;
  for await (const piece of readInOrder(sources, { startBytes, endBytes: lengthBytes })) {
    at += piece.length;
    yield piece;
  }
  if (at < lengthBytes)
    throw new RockpoolError(
      "DATA_LOSS",
      `No worker has bytes ${at} to ${lengthBytes} of block ${blockId} (${reasons.join("; ") || "no other copy"})`,
      "Bring back the workers that had the file, or write it again",
      { reason: "NO_REPLICA" },
    );
}

async function* sourcesOf(
  deps: WholeBlockDeps,
  blockId: BlockId,
  note: (reason: string) => void,
): AsyncGenerator<Source> {
  yield {
    read: (span) => fromCache(deps.store, blockId, span),
    onFailure: ({ message }) => deps.onEvent({ kind: "readFellBack", blockId, reason: message }),
  };
  for (const peer of await deps.leader.placesOf(blockId))
    yield {
      read: (span, suspectsDamage) =>
        deps.peers.read(peer, blockId, span, { request: { suspectsDamage } }),
      onFailure: ({ message }) => note(`${peerKey(peer)}: ${message}`),
    };
  yield { read: (span) => fromStore(deps, blockId, span) };
}

async function* fromCache(store: BlockStore, blockId: BlockId, span: Span): Pieces {
  const reader = await store.openReader(blockId);
  if (reader === null) return;
  try {
    yield* reader.pieces(span.startBytes, span.endBytes);
  } finally {
    await reader.close();
  }
}

async function* fromStore(deps: WholeBlockDeps, blockId: BlockId, span: Span): Pieces {
  const { storeFiles, fetcher, counters } = deps;
  const { place } = await storeFiles.locate(blockId);
  if (place === null) return;
  const promisedBytes = span.endBytes;
  const uncached = coldBlockOf(blockId, { ...place, noCache: true }, promisedBytes);
  const block = { ...uncached, nextRouting: Routing.DIRECT };
  for (let { startBytes } = span; startBytes < promisedBytes;) {
    const endBytes = Math.min(promisedBytes, startBytes + CHUNK_BYTES);
    const demand = { startBytes, endBytes, promisedBytes, firstBytes: 0 };
    const { pieces } = await fetcher.read(block, demand);
    if (pieces.length === 0) return;
    const payload = dataPlane().pool.join(pieces);
    releaseAll(pieces);
    counters.bytesReadUfs += payload.length;
    startBytes += payload.length;
    yield payload;
  }
}
