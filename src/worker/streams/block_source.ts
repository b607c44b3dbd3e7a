/**
 * Sources of a block's bytes for a read: the block on this worker, or the fetcher.
 * @module
 */

import { ignoring, RockpoolError } from "../../base/common/errors.ts";
import type { BlockId } from "../../base/common/ids.ts";
import { withTimeLimit } from "../../base/world/waiting.ts";
import type { OpenUfsBlockOptions } from "../../network/proto/gen/protocol.ts";
import { Routing } from "../../network/proto/gen/rockpool_internal.ts";
import { type ColdBlock, coldBlockOf } from "../fetch/cold_block.ts";
import type { BlockReader } from "../store/block_reader.ts";
import { isInUfs } from "./cache_jobs.ts";
import { isOfPeer, readCached, takeUnread } from "./cached_batch.ts";
import { ColdSource } from "./cold_source.ts";
import type { BlockRange, BlockSource, ReadDeps } from "./read_types.ts";
import type { Located } from "./store_files.ts";

const LOCATE_TIMEOUT_MS = 500;

/**
 * Opens the local block, or else the under store. @throws RockpoolError NOT_FOUND when there is
 * none; DATA_LOSS when it is damaged
 */
export async function openSource(range: BlockRange, deps: ReadDeps): Promise<BlockSource> {
  const { blockId, ufs } = range;
  const isReadAhead =
    isInUfs(ufs) && !isOfPeer(range) && deps.fetcher.follows(blockId, ufs, range.startBytes);
  const followed = isReadAhead ? await routed(range, ufs, deps) : null;
  try {
    const reader = await deps.store.openReader(blockId, isInUfs(ufs));
    if (reader !== null) return localSource(reader, range, followed, deps);
  } catch (error) {
    if (!isSomewhereElse(error, range)) throw error;
    deps.onEvent({ kind: "readFellBack", blockId, reason: error.message });
  }
  if (isInUfs(ufs)) return openUfsSource(range, ufs, deps);
  if (range.routing === Routing.HOLDER) throw notHere(blockId);
  const { currentId, place } = await locate(range, deps);
  if (currentId !== blockId) {
    // Alluxio's client may ask for more than the block had.
    const endBytes = Math.min(range.endBytes, range.ufs?.blockSize || Infinity);
    return openSource({ ...range, blockId: currentId, endBytes }, deps);
  }
  // Alluxio's client names the store only for a file that was persisted when it opened it.
  if (range.ufs !== null && place !== null)
    return openUfsSource(range, { ...place, noCache: range.ufs.noCache }, deps);
  throw notHere(blockId);
}

function notHere(blockId: BlockId): RockpoolError {
  return new RockpoolError(
    "NOT_FOUND",
    `Block ${blockId} is not on this worker`,
    "Read it from another worker that has it",
  );
}

/** Readers without store options ask the masters themselves, and get NOT_FOUND for any error. */
async function locate({ blockId, ufs }: BlockRange, deps: ReadDeps): Promise<Located> {
  const ask = (signal?: AbortSignal) => deps.storeFiles.locate(blockId, signal);
  if (ufs !== null) return ask();
  const located = await withTimeLimit(ask, LOCATE_TIMEOUT_MS, { timers: deps.timers }).catch(
    ignoring(),
  );
  return located ?? { currentId: blockId, place: null };
}

/** Whether the read can go on from the under store after an error of the local block. */
export function isSomewhereElse(error: unknown, range: BlockRange): error is RockpoolError {
  return (
    isInUfs(range.ufs) &&
    error instanceof RockpoolError &&
    error.status !== "CANCELLED" &&
    error.status !== "INVALID_ARGUMENT"
  );
}

function localSource(
  reader: BlockReader,
  range: BlockRange,
  followed: ColdBlock | null,
  deps: ReadDeps,
): BlockSource {
  const endBytes = Math.min(range.endBytes, reader.lengthBytes);
  return {
    kind: "local",
    expectedOrigin: "cache",
    endBytes,
    async read(startBytes) {
      const span = { startBytes, endBytes };
      return (
        takeUnread(range, followed, span, deps) ?? readCached(reader, range, followed, span, deps)
      );
    },
    close: () => reader.close(),
  };
}

async function openUfsSource(
  range: BlockRange,
  ufs: OpenUfsBlockOptions,
  deps: ReadDeps,
): Promise<BlockSource> {
  const block = await routed(range, ufs, deps);
  if (block === null) throw notHere(range.blockId);
  return new ColdSource(range, ufs, block, deps);
}

function routed(range: BlockRange, ufs: OpenUfsBlockOptions, { router }: ReadDeps) {
  return router.route(coldBlockOf(range.blockId, ufs, range.endBytes), range);
}
