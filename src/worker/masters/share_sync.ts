/**
 * Tells the leader how much each share of the cache has here, and learns this worker's allowances
 * and the shares of its blocks. Runs only while a directory has a share.
 *
 * New blocks are asked about at once. All others are asked about in endless rounds, since files are
 * renamed. The round after a change of the shares is fast; the others cost the leader little.
 * @module
 */

import { SHARE_FILES_MAX } from "../../base/common/cache_room.ts";
import { ignoring } from "../../base/common/errors.ts";
import { fileIdOfBlock, type InodeId } from "../../base/common/ids.ts";
import type { World } from "../../base/world/ports.ts";
import { Pauses } from "../../base/world/waiting.ts";
import type { BlockEntry } from "../store/block_entry.ts";
import type { BlockStore } from "../store/block_store.ts";
import type { Allowance, ShareOrder } from "../store/eviction/share_order.ts";

const INTERVAL_MS = 1000;
/** Blocks of a slow round that are asked about in one interval. */
const SLOW_ROUND_BLOCKS = 200;
const PAUSE_MIN_MS = 10;
/** Full questions take at most this share of the time, however many workers ask. */
const PAUSE_PER_ANSWER = 10;

export type ShareAnswer = {
  readonly allowances: readonly Allowance[];
  /** For each file, the directory whose share it is in. */
  readonly shareIds: readonly (InodeId | null)[];
};

type Parts = {
  readonly cache: BlockStore["sharing"];
  readonly ask: (
    uses: ReturnType<ShareOrder["uses"]>,
    fileIds: readonly InodeId[],
  ) => Promise<ShareAnswer>;
  readonly world: Pick<World, "clock" | "timers">;
};

export class ShareSync {
  readonly #parts: Parts;
  /** Between two exchanges; a new block ends only the idle part. */
  readonly #pauses: Pauses;
  readonly #idle: Pauses;
  #isWanted = false;
  #loop: Promise<void> | null = null;
  #round: IteratorObject<BlockEntry> | null = null;
  #isFast = false;
  #slowDueMs = 0;
  /** The ids of the shares in the last answer. */
  #known = "";

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#pauses = new Pauses(parts.world.timers);
    this.#idle = new Pauses(parts.world.timers);
    parts.cache.shares.onUnsorted = () => this.#idle.wake();
  }

  /** Called with each list of pinned files, which says whether there are shares. */
  setWanted(isWanted: boolean): void {
    this.#isWanted = isWanted;
    if (isWanted) this.#loop ??= this.#run(); // rejects only on a bug, which must end the process
  }

  async stop(): Promise<void> {
    this.#isWanted = false;
    this.#pauses.end();
    this.#idle.end();
    await this.#loop;
  }

  /**
   * Asks the leader once.
   * @returns the number of blocks that it asked about
   * @throws RockpoolError when no master leads; the former allowances stay in force
   */
  async exchange(): Promise<number> {
    const { cache, ask } = this.#parts;
    const unsorted = [...Iterator.from(cache.shares.unsorted()).take(SHARE_FILES_MAX)];
    const blocks = [...unsorted, ...this.#nextOfRound(SHARE_FILES_MAX - unsorted.length)];
    const { allowances, shareIds } = await ask(
      cache.shares.uses(),
      blocks.map(({ id }) => fileIdOfBlock(id)),
    ).catch((error: unknown) => {
      if (this.#isFast) this.#round = null;
      throw error;
    });
    cache.setAllowances(allowances);
    for (const [at, block] of blocks.entries()) cache.setShare(block, shareIds[at] ?? null);
    const known = allowances.map(({ directoryId }) => directoryId).join();
    if (known !== this.#known) [this.#known, this.#isFast, this.#round] = [known, true, null];
    return blocks.length;
  }

  #nextOfRound(countMax: number): readonly BlockEntry[] {
    const nowMs = this.#parts.world.clock.monotonicMs();
    if (!this.#isFast && nowMs < this.#slowDueMs) return [];
    this.#slowDueMs = nowMs + INTERVAL_MS;
    const count = this.#isFast ? countMax : Math.min(countMax, SLOW_ROUND_BLOCKS);
    this.#round ??= Iterator.from(this.#parts.cache.entries());
    // The iterator of a map cannot be closed, so it goes on after `take`.
    const blocks = [...this.#round.take(count)];
    if (blocks.length < count) [this.#isFast, this.#round] = [false, null];
    return blocks;
  }

  async #run(): Promise<void> {
    const { cache, world } = this.#parts;
    while (this.#isWanted) {
      const begunMs = world.clock.monotonicMs();
      const count = await this.exchange().catch(ignoring());
      const tookMs = world.clock.monotonicMs() - begunMs;
      const restMs = (PAUSE_PER_ANSWER * tookMs * (count ?? 0)) / SHARE_FILES_MAX;
      await this.#pauses.wait(count === null ? INTERVAL_MS : Math.max(PAUSE_MIN_MS, restMs));
      const [next] = cache.shares.unsorted();
      if (!this.#isFast && next === undefined) await this.#idle.wait(INTERVAL_MS);
    }
    cache.setAllowances([]);
    [this.#known, this.#loop] = ["", null];
  }
}
