/**
 * Blocks that clients on this host write by themselves, into files of this worker.
 *
 * With `alluxio.user.file.ufs.tier.enabled`, Alluxio's clients go on with such a block in another
 * stream when the worker has refused more room (write_block.ts). That stream takes the block over,
 * so the end of the first one does not remove it.
 * @module
 */
import type { BlockId } from "../../base/common/ids.ts";
import type { Timer, Timers } from "../../base/world/ports.ts";
import type { LocalBlock } from "../store/local_write.ts";

/** How long a block waits for the stream that goes on with it. Clients open that at once. */
const KEPT_MS = 30_000;

export class LocalWrites {
  readonly #timers: Timers;
  readonly #writes = new Map<BlockId, LocalBlock>();
  readonly #kept = new Map<BlockId, Timer>();

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  add(blockId: BlockId, write: LocalBlock): void {
    this.#writes.set(blockId, write);
  }

  /** False when another stream has taken the block over. */
  has(blockId: BlockId, write: LocalBlock): boolean {
    return this.#writes.get(blockId) === write;
  }

  /** Removes the block unless it is complete, or another stream has taken it over. */
  async end(blockId: BlockId, write: LocalBlock): Promise<void> {
    if (!this.has(blockId, write)) return;
    this.#writes.delete(blockId);
    await write.abort();
  }

  /** As `end`, but leaves some time to take the block over. */
  endLater(blockId: BlockId, write: LocalBlock): void {
    const end = () => {
      this.#kept.delete(blockId);
      // The next start of the worker removes a file that stays.
      void this.end(blockId, write).catch(() => undefined);
    };
    this.#kept.set(blockId, this.#timers.after(KEPT_MS, end));
  }

  /** Null when no client writes the block by itself. */
  takeOver(blockId: BlockId): LocalBlock | null {
    this.#kept.get(blockId)?.cancel();
    this.#kept.delete(blockId);
    const write = this.#writes.get(blockId) ?? null;
    this.#writes.delete(blockId);
    return write;
  }
}
