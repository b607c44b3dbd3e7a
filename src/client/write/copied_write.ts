/**
 * Writes one block to several workers at once, on different hosts where there are enough.
 *
 * A copy whose worker fails goes to one that has no other copy. If there is none, the block goes on
 * with fewer, as in HDFS. Only its last copy waits for a worker, and only that one's error ends it.
 * @module
 */
import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import type { WorkerNetAddress } from "../../base/common/file_facts.ts";
import type { ClientContext } from "../context.ts";
import { addressKey, type WorkerView } from "../workers/block_policy.ts";
import type { Chunk } from "./chunk_memory.ts";
import { PlacedWrite, type Placement, type WorkerChoice } from "./worker_write.ts";

/** Copies that a writer sends. The leader makes the rest of a greater minimum. */
export const COPIES_MAX = 8;

export class CopiedWrite {
  /** The copies that are not given up, each with the worker that it has chosen last. */
  readonly #copies = new Map<PlacedWrite, WorkerNetAddress | null>();
  readonly #what: string;
  #lengthBytes = 0;

  /** @param count from 1 to COPIES_MAX */
  constructor(context: ClientContext, placement: Placement, count: number) {
    this.#what = placement.what;
    do {
      const narrow: Placement["narrow"] = (workers, choose) => this.#choose(copy, workers, choose);
      const copy: PlacedWrite = new PlacedWrite(context, {
        ...placement,
        narrow,
        copyCount: count,
      });
      this.#copies.set(copy, null);
    } while (this.#copies.size < count);
    if (this.#copies.size > 1) context.workers.expect(this.#copies.size);
  }

  get lengthBytes(): number {
    return this.#lengthBytes;
  }

  /** The copies that are not given up. */
  get count(): number {
    return this.#copies.size;
  }

  /** A worker that has the block once it is closed; null before the first bytes. */
  get address(): WorkerNetAddress | null {
    const [first] = this.#copies.keys();
    return first?.address ?? null;
  }

  /** That worker's id, if it has left its report of the block to the client. */
  get lastBlockWorkerId(): bigint | null {
    const [first] = this.#copies.keys();
    return first?.lastBlockWorkerId ?? null;
  }

  write(chunk: Chunk): Promise<void> {
    this.#lengthBytes += chunk.lengthBytes;
    return this.#each((copy) => copy.write(chunk));
  }

  /** As {@link PlacedWrite.close}. */
  close(isWithFile: boolean): Promise<void> {
    return this.#each((copy) => copy.close(isWithFile));
  }

  cancel(): void {
    for (const copy of this.#copies.keys()) copy.cancel();
  }

  async #each(step: (copy: PlacedWrite) => Promise<void>): Promise<void> {
    const run = async (copy: PlacedWrite) => {
      try {
        await step(copy);
      } catch (error) {
        if (!isRockpoolError(error) || !this.#giveUp(copy)) throw error;
      }
    };
    await Promise.all([...this.#copies.keys()].map(run));
  }

  /** @returns false for the last copy, which stays */
  #giveUp(copy: PlacedWrite): boolean {
    if (this.#copies.size === 1 && this.#copies.has(copy)) return false;
    this.#copies.delete(copy);
    copy.cancel();
    return true;
  }

  /** @throws RockpoolError when the copy is given up, since no worker is left for it */
  #choose(
    copy: PlacedWrite,
    workers: readonly WorkerView[],
    choose: WorkerChoice,
  ): WorkerView | null {
    const taken: WorkerNetAddress[] = [];
    for (const [other, at] of this.#copies) if (other !== copy && at !== null) taken.push(at);
    const without = (nameOf: (address: WorkerNetAddress) => string) =>
      workers.filter(({ address }) => !taken.some((at) => nameOf(at) === nameOf(address)));
    const worker = choose(without(({ host }) => host)) ?? choose(without(addressKey));
    if (worker === null && this.#giveUp(copy))
      throw new RockpoolError("UNAVAILABLE", `No worker is left for another copy of ${this.#what}`);
    this.#copies.set(copy, worker?.address ?? null);
    return worker;
  }
}
