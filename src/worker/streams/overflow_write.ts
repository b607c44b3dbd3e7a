/**
 * The write of a block that may go to the under store (UFS_FALLBACK_BLOCK). It begins in the cache,
 * and does not wait for room: when there is none, the bytes so far are copied to the store, and the
 * rest follows them.
 * @module
 */

import { isRockpoolError, messageOf, RockpoolError } from "../../base/common/errors.ts";
import type { BlockId } from "../../base/common/ids.ts";
import type { Payload } from "../../data_plane/payload.ts";
import type { WorkerCounters } from "../api/worker_api.ts";
import type { Committer } from "../masters/committer.ts";
import type { BlockStore } from "../store/block_store.ts";
import type { BlockWriter } from "../store/block_writer.ts";
import type { OverflowWriter } from "../store/overflow/overflow_file.ts";
import type { Sink } from "./write_ufs_file.ts";

/** A block that was begun in the cache. */
export interface BegunBlock {
  /** Resolves when the bytes are in its file. */
  write(payload: Payload, positionBytes: number): Promise<void>;
  commit(): Promise<unknown>;
  /** Copies its first bytes, also after a call has failed. */
  copyTo(writer: OverflowWriter, lengthBytes: number): Promise<void>;
  abort(): Promise<void>;
}

type Deps = {
  readonly store: BlockStore;
  readonly committer: Pick<Committer, "commitWritten">;
  readonly counters: WorkerCounters;
};

/** @param create begins the block in the cache, without waiting for room */
export async function openOverflowing(
  deps: Deps,
  blockId: BlockId,
  create: () => Promise<BlockWriter>,
): Promise<OverflowingWrite> {
  try {
    const writer = await create();
    return new OverflowingWrite(deps, blockId, {
      write: (payload) => writer.append(payload).then(() => writer.flush()),
      commit: () => writer.commit(),
      copyTo: (target, lengthBytes) => writer.copyTo(target, lengthBytes),
      abort: () => writer.abort(),
    });
  } catch (error) {
    if (!isRockpoolError(error, "RESOURCE_EXHAUSTED")) throw error;
    return new OverflowingWrite(deps, blockId, null);
  }
}

export class OverflowingWrite implements Sink {
  readonly #deps: Deps;
  readonly #blockId: BlockId;
  #cached: BegunBlock | null;
  /** True once the cache has refused the block. */
  #isFull: boolean;
  #stored: OverflowWriter | null = null;
  #lengthBytes: number;

  /**
   * @param cached null when the cache has no room for the beginning
   * @param lengthBytes the bytes that it has already
   */
  constructor(deps: Deps, blockId: BlockId, cached: BegunBlock | null, lengthBytes = 0) {
    this.#deps = deps;
    this.#blockId = blockId;
    this.#cached = cached;
    this.#isFull = cached === null;
    this.#lengthBytes = lengthBytes;
  }

  get lengthBytes(): number {
    return this.#lengthBytes;
  }

  async append(payload: Payload): Promise<void> {
    await this.#step(
      (cached) => cached.write(payload, this.#lengthBytes),
      (stored) => stored.append(payload),
    );
    this.#lengthBytes += payload.length;
    this.#deps.counters.bytesWritten += payload.length;
  }

  async flush(): Promise<void> {}

  async commit(isWithFile: boolean): Promise<null> {
    await this.#step(
      (cached) => cached.commit(),
      (stored) => stored.commit(),
    );
    await this.#deps.committer.commitWritten(this.#blockId, this.#lengthBytes, isWithFile);
    return null;
  }

  async abort(): Promise<void> {
    await Promise.all([this.#cached?.abort(), this.#stored?.abort()]);
  }

  async #step(
    inCache: (cached: BegunBlock) => Promise<unknown>,
    inStore: (stored: OverflowWriter) => Promise<void>,
  ): Promise<void> {
    if (!this.#isFull && this.#cached !== null)
      try {
        await inCache(this.#cached);
        return;
      } catch (error) {
        if (!isRockpoolError(error, "RESOURCE_EXHAUSTED")) throw error;
        this.#isFull = true;
      }
    try {
      await inStore(this.#stored ?? (await this.#moveToStore()));
    } catch (error) {
      if (!isRockpoolError(error)) throw error;
      throw new RockpoolError(
        error.status,
        `The cache has no room for block ${this.#blockId}, and it cannot be written to the under store: ${messageOf(error)}`,
        error.remedy,
        { cause: error, reason: null }, // another worker may have space in its cache
      );
    }
  }

  async #moveToStore(): Promise<OverflowWriter> {
    const stored = await this.#deps.store.overflow.createWriter(this.#blockId);
    this.#stored = stored;
    await this.#cached?.copyTo(stored, this.#lengthBytes);
    await this.#cached?.abort();
    this.#cached = null;
    return stored;
  }
}
