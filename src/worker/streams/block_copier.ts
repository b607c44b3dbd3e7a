/**
 * Reads a whole block for this worker's own use: from its cache, else from other workers, else from
 * the under store. When a source fails, the next one continues at the same byte.
 * @module
 */
import { isRockpoolError, RockpoolError } from "../../common/errors.ts";
import type { BlockId } from "../../common/ids.ts";
import { SLOT_BYTES } from "../../common/limits.ts";
import { Routing } from "../../proto/gen/rockpool_internal.ts";
import type { BlockAddress, LeaderPort } from "../api/worker_api.ts";
import { coldBlockOf } from "../fetch/cold_block.ts";
import type { ReadDeps } from "./block_source.ts";

export type CopierDeps = Pick<
  ReadDeps,
  "store" | "slots" | "peers" | "storeFiles" | "fetcher" | "counters" | "onEvent"
> & { readonly leader: Pick<LeaderPort, "placesOf"> };

/** Each piece is valid until the next one is requested. */
export type Pieces = AsyncGenerator<Uint8Array, void>;

export class BlockCopier {
  readonly #deps: CopierDeps;
  readonly #blockId: BlockId;
  readonly #lengthBytes: number;
  #positionBytes: number;

  constructor(deps: CopierDeps, blockId: BlockId, lengthBytes: number, startBytes = 0) {
    this.#positionBytes = startBytes;
    this.#deps = deps;
    this.#blockId = blockId;
    this.#lengthBytes = lengthBytes;
  }

  /** @throws RockpoolError DATA_LOSS when there is no undamaged copy; errors of the under store */
  async *pieces(): Pieces {
    const { leader, onEvent } = this.#deps;
    const blockId = this.#blockId;
    yield* tolerating(this.#fromCache(), (reason) =>
      onEvent({ kind: "readFellBack", blockId, reason }),
    );
    const reasons: string[] = [];
    for (const peer of this.#leftBytes > 0 ? await leader.placesOf(blockId) : []) {
      const note = (reason: string) => void reasons.push(`${peer.host}:${peer.port}: ${reason}`);
      if (this.#leftBytes > 0) yield* tolerating(this.#fromPeer(peer), note);
    }
    if (this.#leftBytes > 0) yield* this.#fromStore();
    if (this.#leftBytes > 0)
      throw new RockpoolError(
        "DATA_LOSS",
        `No worker has bytes ${this.#positionBytes} to ${this.#lengthBytes} of block ${blockId} (${reasons.join("; ") || "no other copy"})`,
        "Bring back the workers that had the file, or write it again",
        { reason: "NO_REPLICA" },
      );
  }

  get #leftBytes(): number {
    return this.#lengthBytes - this.#positionBytes;
  }

  #counted(piece: Uint8Array): Uint8Array {
    this.#positionBytes += piece.length;
    return piece;
  }

  async *#fromCache(): Pieces {
    const { store, slots } = this.#deps;
    const reader = await store.openReader(this.#blockId);
    if (reader === null) return;
    try {
      const endBytes = Math.min(this.#lengthBytes, reader.lengthBytes);
      const buffer = Buffer.allocUnsafe(Math.min(endBytes, SLOT_BYTES));
      while (this.#positionBytes < endBytes) {
        if (reader.isFar) await reader.fetch(this.#positionBytes);
        // The consumer may be slow, so it gets a copy instead of the slot.
        const slot = slots.take() ?? (await slots.whenFree());
        const piece = await reader
          .read(slot, this.#positionBytes, this.#leftBytes)
          .then((verified) => copyInto(buffer, verified))
          .finally(() => slots.release(slot));
        yield this.#counted(piece);
      }
    } finally {
      await reader.close();
    }
  }

  async *#fromPeer(peer: BlockAddress): Pieces {
    const request = {
      blockId: this.#blockId,
      offset: this.#positionBytes,
      length: this.#leftBytes,
    };
    for await (const piece of this.#deps.peers.chunks(peer, request)) yield this.#counted(piece);
  }

  async *#fromStore(): Pieces {
    const { storeFiles, fetcher, counters } = this.#deps;
    const { place } = await storeFiles.locate(this.#blockId);
    if (place === null) return;
    const promisedBytes = this.#lengthBytes;
    const uncached = coldBlockOf(this.#blockId, { ...place, noCache: true }, promisedBytes);
    const block = { ...uncached, nextRouting: Routing.DIRECT };
    const buffer = Buffer.allocUnsafe(Math.min(promisedBytes, SLOT_BYTES));
    while (this.#leftBytes > 0) {
      const startBytes = this.#positionBytes;
      const endBytes = Math.min(promisedBytes, startBytes + buffer.length);
      const demand = { startBytes, endBytes, promisedBytes, firstBytes: 0 };
      const piece = await fetcher.read(block, demand, (bytes) => copyInto(buffer, bytes));
      if (piece.length === 0) return;
      counters.bytesReadUfs += piece.length;
      yield this.#counted(piece);
    }
  }
}

function copyInto(buffer: Uint8Array, bytes: Uint8Array): Uint8Array {
  buffer.set(bytes);
  return buffer.subarray(0, bytes.length);
}

async function* tolerating(source: Pieces, onFailure: (reason: string) => void): Pieces {
  try {
    yield* source;
  } catch (error) {
    if (!isRockpoolError(error)) throw error;
    onFailure(error.message);
  }
}
