/**
 * For tests: a worker's search for space, without files. Blocks have one byte, and are numbered.
 * @module
 */
import { ignoring } from "../../../base/common/errors.ts";
import { blockIdOf, containerIdOf, fileIdOf } from "../../../base/common/ids.ts";
import type { Timers } from "../../../base/world/ports.ts";
import type { WriterOptions } from "../block_writer.ts";
import { Reservations } from "../reservations.ts";
import { StorageTiers } from "../storage_tiers.ts";
import type { FileState, FileStatePort } from "./file_states.ts";
import { LirsOrder } from "./lirs_order.ts";
import { SpaceAllocator } from "./space_allocator.ts";

export const blocks = (first: number, count: number) =>
  Array.from({ length: count }, (_, n) => first + n);
const idOf = (number: number) => blockIdOf(BigInt(number), 0);
const READ = { isInUfs: true, isOnProbation: true };

/** Time passes only while a writer waits, and when the test sets it. */
export class TestCache {
  nowMs = 0;
  /** The leader's answer about a written block. */
  stateOf: (number: number) => FileState = () => "safe";
  /** Called after each new block. */
  afterAdd: () => unknown = () => {};
  readonly tiers: StorageTiers;
  readonly space: SpaceAllocator;
  readonly #reservations: Reservations;

  constructor(blockCount: number) {
    const clock = { monotonicMs: () => this.nowMs, wallMs: () => this.nowMs };
    const timers: Timers = {
      after: (delayMs, callback) => {
        this.nowMs += delayMs;
        const soon = setImmediate(callback);
        return { cancel: () => clearImmediate(soon) };
      },
      soon: (callback) => void setImmediate(callback),
    };
    const directories = [{ level: 0, mediumType: "MEM", quotaBytes: blockCount }];
    const tiers = new StorageTiers(directories, (cache) => new LirsOrder(cache), clock.monotonicMs);
    const ask: FileStatePort["ask"] = async (ids, _purpose, onUnpinned) =>
      ids.map((id, at) => {
        const state = this.stateOf(Number(containerIdOf(id)));
        if (state === "safe") onUnpinned?.(at);
        return state;
      });
    this.tiers = tiers;
    this.space = new SpaceAllocator({
      ...{ tiers, clock, timers, name: "MEM", files: { ask } },
      ...{ moveAway: async () => false, unfinished: () => this.#reservations.ids() },
    });
    this.#reservations = new Reservations({
      ...{ tiers, clock, space: this.space, isSynced: false },
      ...{ has: (id) => tiers.get(id) !== undefined, isFound: () => false },
      ...{ whenGone: () => undefined, spareBytes: () => 0 },
      ...{ evict: async () => {}, trim: async () => {} },
    });
  }

  cachedOf(numbers: readonly number[]): number {
    return numbers.filter((number) => this.tiers.get(idOf(number)) !== undefined).length;
  }

  async read(numbers: readonly number[], passCount = 1): Promise<void> {
    for (let pass = 0; pass < passCount; pass++)
      for (const number of numbers) {
        const entry = this.tiers.get(idOf(number)) ?? (await this.#add(number, READ));
        if (entry === null) continue;
        this.tiers.use(entry);
        entry.noteServed(1);
        this.tiers.leave(entry);
      }
  }

  async load(numbers: readonly number[]): Promise<void> {
    for (const number of numbers)
      if (this.cachedOf([number]) === 0) await this.#add(number, { isInUfs: true });
  }

  /** @returns the number of blocks that the cache has refused */
  async write(numbers: readonly number[], { mayOverflow = false } = {}): Promise<number> {
    const how = mayOverflow ? { mayOverflow } : { waitSignal: new AbortController().signal };
    let refusedCount = 0;
    for (const number of numbers)
      if ((await this.#add(number, { ...how, isPinned: true })) === null) refusedCount++;
    return refusedCount;
  }

  pin(numbers: readonly number[], unpersisted: readonly number[] = []): void {
    const filesOf = (all: readonly number[]) => new Set(all.map((one) => fileIdOf(BigInt(one))));
    const list = { byUsers: filesOf(numbers), unpersisted: filesOf(unpersisted) };
    this.tiers.setPinned(list, this.nowMs, this.nowMs);
  }

  async #add(number: number, options: Partial<WriterOptions>) {
    const reservation = await this.#reservations
      .open(idOf(number), { reserveBytes: 1, isPinned: false, ...options })
      .catch(ignoring("RESOURCE_EXHAUSTED"));
    const entry = reservation && this.#reservations.commit(reservation, 1);
    await this.afterAdd();
    return entry;
  }
}
