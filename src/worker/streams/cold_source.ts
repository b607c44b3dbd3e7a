/**
 * Reads a block that is not whole on this worker: from its cached pages, or through the fetcher.
 * A fault of the cache never fails the read.
 * @module
 */

import { isRockpoolError } from "../../base/common/errors.ts";
import type { OpenUfsBlockOptions } from "../../network/proto/gen/protocol.ts";
import type { Origin } from "../api/usage_meter.ts";
import type { ColdBlock } from "../fetch/cold_block.ts";
import type { Fetched } from "../fetch/extents.ts";
import type { Span } from "../fetch/ordered_read.ts";
import { demandOf, firstBatchOf, isOfPeer, readCached, takeUnread } from "./cached_batch.ts";
import type { Batch, BlockRange, BlockSource, ReadDeps } from "./read_types.ts";

export class ColdSource implements BlockSource {
  readonly kind = "ufs";
  readonly endBytes: number;
  readonly #range: BlockRange;
  readonly #ufs: OpenUfsBlockOptions;
  readonly #block: ColdBlock;
  readonly #deps: ReadDeps;
  /** That of the last fetch. A peer's range is fetched at once, so its rest is no hit either. */
  #origin: Origin = "cache";

  constructor(range: BlockRange, ufs: OpenUfsBlockOptions, block: ColdBlock, deps: ReadDeps) {
    this.#block = block;
    this.endBytes = Math.min(range.endBytes, block.lengthBytes);
    this.#range = range;
    this.#ufs = ufs;
    this.#deps = deps;
  }

  /** A peer that fails is followed by the store, where that is allowed. */
  get expectedOrigin(): Origin {
    return this.#block.isPeerOnly === true ? "peer" : "store";
  }

  async read(startBytes: number): Promise<Batch | null> {
    const { fetcher } = this.#deps;
    const [block, range] = [this.#block, this.#range];
    // Chunks end alike whether they are cached or not.
    const span = firstBatchOf({ startBytes, endBytes: this.endBytes }, range);
    const cachedEnd = fetcher.cachedEnd(block, span);
    // Without an `await` after a miss: the pages could arrive meanwhile, and be fetched again.
    const batch = cachedEnd > startBytes ? await this.#fromCache(startBytes, cachedEnd) : null;
    if (!isOfPeer(range))
      return batch ?? this.#batchOf(await fetcher.read(block, demandOf(range, block, span)));
    if (batch !== null) return { ...batch, origin: this.#origin };
    return this.#batchOf(await fetcher.readForPeer(block, span, this.endBytes));
  }

  settled(span: Span): Promise<void> {
    return this.#deps.fetcher.settled(this.#block, span);
  }

  async close(): Promise<void> {
    const { fetcher, jobs } = this.#deps;
    const { id: blockId, lengthBytes, isCached, relay, findsHolders = false } = this.#block;
    // The waits of a chain would add up.
    if (relay !== undefined && this.#origin !== "store") return;
    await fetcher.settled(this.#block);
    if (isCached)
      jobs.cacheSoon({ blockId, lengthBytes, source: null, ufs: this.#ufs, findsHolders });
  }

  #batchOf({ pieces, isFromPeer }: Fetched): Batch | null {
    if (pieces.length === 0) return null;
    this.#origin = isFromPeer ? "peer" : "store";
    return { pieces, origin: this.#origin };
  }

  async #fromCache(startBytes: number, endBytes: number): Promise<Batch | null> {
    const { store } = this.#deps;
    const { id } = this.#block;
    const followed = isOfPeer(this.#range) ? null : this.#block;
    let batch = takeUnread(this.#range, followed, { startBytes, endBytes }, this.#deps);
    if (batch !== null) return batch;
    try {
      // A partial block may become whole while it is opened.
      const reader = (await store.partial.openReader(id)) ?? (await store.openReader(id, true));
      if (reader === null) return null;
      try {
        // Or it may have been evicted, and begun again with other pages.
        const end = Math.min(
          reader.lengthBytes,
          this.#deps.fetcher.cachedEnd(this.#block, { startBytes, endBytes }),
        );
        if (end <= startBytes) return null;
        const span = { startBytes, endBytes: end };
        batch = await readCached(reader, this.#range, followed, span, this.#deps);
      } finally {
        await reader.close();
      }
    } catch (error) {
      if (!isRockpoolError(error)) throw error;
      this.#deps.onEvent({ kind: "readFellBack", blockId: id, reason: error.message });
    }
    return batch;
  }
}
