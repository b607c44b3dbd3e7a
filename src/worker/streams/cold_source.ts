/**
 * Reads a block that is not whole on this worker: from its cached pages, from the worker that owns
 * it, or from the under store. A fault of the cache or of the owner never fails the read.
 * @module
 */
import { isRockpoolError } from "../../common/errors.ts";
import { invariant } from "../../common/invariant.ts";
import { PAGE_BYTES, SLOT_BYTES } from "../../common/limits.ts";
import type { OpenUfsBlockOptions } from "../../proto/gen/protocol.ts";
import type { BlockAddress } from "../api/worker_api.ts";
import { type ColdBlock, coldBlockOf } from "../fetch/cold_block.ts";
import type { Batch, BlockRange, BlockSource, ReadDeps } from "./block_source.ts";
import { demandOf, readCached } from "./cached_batch.ts";

/** An owner that sends nothing for this long is bypassed. By then the masters name another one. */
const OWNER_TIMEOUT_MS = 6000;

/** The bytes that a call to the owner has yet to bring. */
type Relay = {
  readonly chunks: AsyncGenerator<Uint8Array, void>;
  startBytes: number;
  readonly endBytes: number;
};

export class ColdSource implements BlockSource {
  readonly kind = "ufs";
  readonly endBytes: number;
  readonly #range: BlockRange;
  readonly #ufs: OpenUfsBlockOptions;
  readonly #block: ColdBlock;
  readonly #deps: ReadDeps;
  #owner: BlockAddress | null;
  #relay: Relay | null = null;

  /** @param owner another worker that fetches this block */
  constructor(
    range: BlockRange,
    ufs: OpenUfsBlockOptions,
    owner: BlockAddress | null,
    deps: ReadDeps,
  ) {
    this.#block = coldBlockOf(range.blockId, ufs, range.endBytes);
    this.endBytes = Math.min(range.endBytes, this.#block.lengthBytes);
    this.#range = { ...range, ufs };
    this.#ufs = ufs;
    this.#owner = owner;
    this.#deps = deps;
  }

  async read(startBytes: number): Promise<Batch | null> {
    const { fetcher, counters } = this.#deps;
    // A slot holds whole pages. Chunks end alike whether they are cached or not.
    const slotBytes = SLOT_BYTES - (startBytes % PAGE_BYTES);
    const endBytes = Math.min(
      this.endBytes,
      startBytes + Math.min(slotBytes, this.#range.chunkBytes),
    );
    const cachedEnd = fetcher.cachedEnd(this.#block, { startBytes, endBytes });
    // Without an `await` after a miss: the pages could arrive meanwhile, and be fetched again.
    let batch = cachedEnd > startBytes ? await this.#fromCache(startBytes, cachedEnd) : null;
    if (this.#owner !== null) batch ??= await this.#fromOwner(this.#owner, startBytes);
    if (batch !== null) return batch;
    const demand = demandOf(this.#range, this.#block, { startBytes, endBytes });
    return fetcher.read(this.#block, demand, (bytes) => {
      counters.bytesReadUfs += bytes.length;
      return bytes.length === 0 ? null : this.#batchOf(bytes);
    });
  }

  async close(): Promise<void> {
    await this.#endRelay();
    const { fetcher, jobs } = this.#deps;
    const { id: blockId, lengthBytes, isCached } = this.#block;
    await fetcher.settled(this.#block);
    if (isCached && this.#owner === null)
      jobs.cacheSoon({ blockId, lengthBytes, source: null, ufs: this.#ufs });
  }

  #batchOf(bytes: Uint8Array): Batch {
    const { length: lengthBytes } = bytes;
    const { message, release } = this.#deps.frames.framed(bytes);
    return { messages: [{ message, release, lengthBytes }], lengthBytes, isHit: false };
  }

  async #fromCache(startBytes: number, endBytes: number): Promise<Batch | null> {
    const { store } = this.#deps;
    const { id } = this.#block;
    try {
      // A partial block may become whole while it is opened.
      const reader = (await store.partial.openReader(id)) ?? (await store.openReader(id));
      if (reader === null) return null;
      try {
        // Or it may have been evicted, and begun again with other pages.
        const end = Math.min(
          reader.lengthBytes,
          this.#deps.fetcher.cachedEnd(this.#block, { startBytes, endBytes }),
        );
        if (end <= startBytes) return null;
        return await readCached(reader, this.#range, { startBytes, endBytes: end }, this.#deps);
      } finally {
        await reader.close();
      }
    } catch (error) {
      return this.#fallBack(error);
    }
  }

  /**
   * A request that the client will read to its end is relayed as it is. Of others each chunk is
   * requested by itself, so that the owner reads ahead by what the client really takes.
   */
  async #fromOwner(owner: BlockAddress, offset: number): Promise<Batch | null> {
    const { blockId, chunkBytes: chunkSize } = this.#range;
    try {
      if (this.#relay?.startBytes !== offset || this.#relay.endBytes === offset) {
        await this.#endRelay();
        const isOpenEnded = this.endBytes === this.#block.lengthBytes;
        const length = Math.min(this.endBytes - offset, isOpenEnded ? chunkSize : Infinity);
        const request = { blockId, offset, length, chunkSize, openUfsBlockOptions: this.#ufs };
        const chunks = this.#deps.peers.chunks(owner, request, OWNER_TIMEOUT_MS);
        this.#relay = { chunks, startBytes: offset, endBytes: offset + length };
      }
      const { value } = await this.#relay.chunks.next();
      invariant(value !== undefined, "a worker sends all bytes of a range, or fails");
      this.#relay.startBytes += value.length;
      return this.#batchOf(value);
    } catch (error) {
      this.#owner = null;
      this.#deps.owners?.suspect();
      return this.#fallBack(error);
    }
  }

  async #endRelay(): Promise<void> {
    if (this.#relay === null) return;
    const { chunks, startBytes, endBytes } = this.#relay;
    await (startBytes === endBytes ? chunks.next() : chunks.return());
  }

  #fallBack(error: unknown): null {
    if (!isRockpoolError(error)) throw error;
    this.#deps.onEvent({ kind: "readFellBack", blockId: this.#block.id, reason: error.message });
    return null;
  }
}
