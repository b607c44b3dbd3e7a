/**
 * Brings blocks to workers for the leader: chooses the worker, and limits its concurrent copies.
 * Load jobs and replication decide which blocks are wanted, and when to retry.
 *
 * A worker fetches only a few blocks of a mount at a time, including those for its readers. Mounts
 * have slots of their own, since a store may hang.
 * @module
 */
import type { WorkerNetAddress } from "../../../base/common/file_facts.ts";
import type { BlockId } from "../../../base/common/ids.ts";
import type { WorkerInfo } from "../../model/api.ts";

/**
 * Of the eight fetches of a worker (`RUNNING_MAX` in worker/streams/cache_jobs.ts), replication
 * leaves one to readers, and load jobs leave another to replication.
 */
const SLOTS = { replication: 7, load: 6 };

export type CopyTask = {
  readonly blockId: BlockId;
  readonly lengthBytes: number;
  /** Offset of the block in its file. */
  readonly offsetBytes: number;
  /** A worker that has the block; null: read it from the under store. */
  readonly source: WorkerNetAddress | null;
  /** Location of a persisted file in the under store; null when only workers have the file. */
  readonly ufs: { readonly path: string; readonly mountId: bigint } | null;
};

export interface CacheControl {
  /** Resolves when the worker has the block; rejects when it fails or is lost, or by `signal`. */
  cacheBlock(worker: WorkerNetAddress, task: CopyTask, signal: AbortSignal): Promise<void>;
}

const keyOf = ({ id }: WorkerInfo, { ufs }: Pick<CopyTask, "ufs">) => `${id} ${ufs?.mountId}`;

export class CopyScheduler {
  readonly #control: CacheControl;
  /** Copies in progress, by worker and mount. */
  readonly #running = new Map<string, number>();
  readonly #listeners: (() => void)[] = [];

  constructor(control: CacheControl) {
    this.#control = control;
  }

  /** The workers that have a free slot: the least busy first, and of those the emptiest. */
  available(
    workers: readonly WorkerInfo[],
    task: Pick<CopyTask, "ufs">,
    purpose: keyof typeof SLOTS,
  ): WorkerInfo[] {
    const loadOf = (worker: WorkerInfo) => this.#running.get(keyOf(worker, task)) ?? 0;
    return workers
      .filter((worker) => loadOf(worker) < SLOTS[purpose])
      .sort((one, other) => loadOf(one) - loadOf(other) || freeOf(other) - freeOf(one));
  }

  /** Holds a slot from this call until the worker has answered, or the signal fires. */
  async copy(worker: WorkerInfo, task: CopyTask, signal: AbortSignal): Promise<void> {
    this.#count(keyOf(worker, task), 1);
    try {
      await this.#control.cacheBlock(worker.address, task, signal);
    } finally {
      this.#count(keyOf(worker, task), -1);
      for (const listener of this.#listeners) listener();
    }
  }

  onFreeSlot(listener: () => void): void {
    this.#listeners.push(listener);
  }

  #count(key: string, change: number): void {
    const count = (this.#running.get(key) ?? 0) + change;
    if (count > 0) this.#running.set(key, count);
    else this.#running.delete(key);
  }
}

/** Whether a worker is in service, and large enough for a block. */
export function canHold(worker: WorkerInfo, lengthBytes: number): boolean {
  const capacityBytes = worker.tiers.reduce((sum, tier) => sum + tier.capacityBytes, 0);
  return worker.isLive && !worker.isDecommissioned && capacityBytes >= lengthBytes;
}

export function freeOf({ tiers }: WorkerInfo): number {
  return tiers.reduce((sum, { capacityBytes, usedBytes }) => sum + capacityBytes - usedBytes, 0);
}
