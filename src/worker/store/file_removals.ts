/**
 * Removes the files of blocks that are no longer listed, and lets new blocks of the same ids wait
 * until that is done.
 * @module
 */
import { isRockpoolError } from "../../base/common/errors.ts";
import type { BlockId } from "../../base/common/ids.ts";
import type { BlockStoreEvent } from "../api/worker_api.ts";
import type { OpenBlocks } from "./open_blocks.ts";

export class FileRemovals {
  readonly #open: OpenBlocks;
  readonly #onEvent: (event: BlockStoreEvent) => void;
  readonly #running = new Map<BlockId, Promise<void>>();

  constructor(open: OpenBlocks, onEvent: (event: BlockStoreEvent) => void) {
    this.#open = open;
    this.#onEvent = onEvent;
  }

  /** Resolves when the block's files are removed; undefined when they are not being removed. */
  of(id: BlockId): Promise<void> | undefined {
    return this.#running.get(id);
  }

  /**
   * Calls `work` for each block, one after the other. Call this at once when the blocks leave the
   * list. Files that cannot be removed stay until the next start.
   */
  async run<T extends { readonly id: BlockId }>(
    blocks: readonly T[],
    work: (block: T) => Promise<void>,
  ): Promise<void> {
    const removeAll = async () => {
      for (const block of blocks) {
        await this.#open.drop(block.id);
        try {
          await work(block);
        } catch (error) {
          if (!isRockpoolError(error)) throw error;
          const { message } = error;
          this.#onEvent({ kind: "blockCleanupFailed", blockId: block.id, message });
        }
      }
    };
    // A block that moved away and was then removed has files to remove in two directories.
    const earlier = blocks.flatMap(({ id }) => this.#running.get(id) ?? []);
    const running = Promise.all([removeAll(), ...earlier]).then(() => {
      for (const { id } of blocks) if (this.#running.get(id) === running) this.#running.delete(id);
    });
    for (const { id } of blocks) this.#running.set(id, running);
    await running;
  }

  async close(): Promise<void> {
    await Promise.all(this.#running.values());
  }
}
