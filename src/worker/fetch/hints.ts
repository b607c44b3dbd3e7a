/**
 * Fetches the small blocks and footers that clients expect to read. They are on probation, and
 * displace no block that was fetched or read since their job began.
 *
 * A guess is skipped when the budget for read-ahead is in use. A likely block waits for its turn,
 * in a queue for each mount, since a store may hang.
 * @module
 */
import { SMALL_FILE_BYTES } from "../../base/common/limits.ts";
import { Semaphores } from "../../base/world/concurrency.ts";
import type { World } from "../../base/world/ports.ts";
import type { BlockStore } from "../store/block_store.ts";
import type { ColdBlock } from "./cold_block.ts";
import type { Extent, Extents } from "./extents.ts";
import type { FetchLimits } from "./range_scheduler.ts";

/** Hints that follow each other within this time are those of one job. */
const JOB_PAUSE_MS = 60_000;
/** Background work has half of the connections. The read-ahead of large files keeps some. */
const CONCURRENCY_SHARE = 1 / 3;
/** Some seconds of work: later hints would come after their readers. */
const QUEUED_MAX = 2048;

type Deps = Pick<World, "clock"> & {
  readonly limits: FetchLimits;
  readonly store: Pick<BlockStore, "wouldDisplace">;
  readonly extents: Pick<Extents, "admits">;
  /** Begins to fetch the rest of a block; null if any of the block is cached or on its way. */
  readonly start: (block: ColdBlock, startBytes: number) => Extent | null;
};

export class Hints {
  readonly #deps: Deps;
  readonly #slots: Semaphores<bigint | undefined>;
  readonly #job = { firstMs: -Infinity, lastMs: -Infinity };

  constructor(deps: Deps) {
    this.#deps = deps;
    this.#slots = new Semaphores(Math.ceil(CONCURRENCY_SHARE * deps.limits.concurrency));
  }

  add(block: ColdBlock, startBytes: number, isLikely: boolean): void {
    const { isCached, place } = block;
    const lengthBytes = block.lengthBytes - startBytes;
    if (!isCached || startBytes < 0 || lengthBytes <= 0 || lengthBytes > SMALL_FILE_BYTES) return;
    const nowMs = this.#deps.clock.monotonicMs();
    if (nowMs - this.#job.lastMs > JOB_PAUSE_MS) this.#job.firstMs = nowMs;
    this.#job.lastMs = nowMs;
    if (isLikely && this.#slots.waitingCount(place.mountId) < QUEUED_MAX)
      void this.#slots.run(place.mountId, async () => this.#start(block, startBytes)?.settled);
    else if (this.#deps.extents.admits(block, lengthBytes, "readAhead"))
      this.#start(block, startBytes);
  }

  #start(block: ColdBlock, startBytes: number): Extent | null {
    const { store, start } = this.#deps;
    const displaces = store.wouldDisplace(block.lengthBytes - startBytes, this.#job.firstMs);
    return displaces ? null : start(block, startBytes);
  }
}
