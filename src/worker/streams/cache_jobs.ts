/**
 * Fetches blocks into the cache in the background, a few at a time. Several requests for a block
 * share one job.
 *
 * A job copies the whole block from another worker if the request names one. Otherwise, or when
 * that fails, it copies it from the under store. Each user has a queue for each mount, since its
 * store may hang. When that is full, new requests are refused: no reader should wait for caching.
 * @module
 */
import { setMaxListeners } from "node:events";
import { ignoring, messageOf, RockpoolError } from "../../base/common/errors.ts";
import type { BlockId } from "../../base/common/ids.ts";
import { Semaphores } from "../../base/world/concurrency.ts";
import type { OpenUfsBlockOptions } from "../../network/proto/gen/protocol.ts";
import type { BlockAddress, DataEvent } from "../api/worker_api.ts";
import { coldBlockOf } from "../fetch/cold_block.ts";
import type { Fetcher } from "../fetch/fetcher.ts";
import type { Source } from "../fetch/ordered_read.ts";
import { readInOrder } from "../fetch/ordered_read.ts";
import type { Committer } from "../masters/committer.ts";
import type { Peers } from "../peers/peers.ts";
import type { BlockStore } from "../store/block_store.ts";

/**
 * Limits of a queue: Alluxio's `alluxio.worker.network.async.cache.manager.threads.max` and
 * `.queue.max`.
 */
const RUNNING_MAX = 8;
const QUEUED_MAX = 512;

export type CacheTask = {
  readonly blockId: BlockId;
  readonly lengthBytes: number;
  /** Another worker that has the block; null if none is known. */
  readonly source: BlockAddress | null;
  readonly ufs: OpenUfsBlockOptions | null;
  /** Whether it follows a read, instead of a request to load. Default: false. */
  readonly isPassive?: boolean;
  /** Other workers that have the block are asked before the under store. */
  readonly findsHolders?: boolean;
};

type Job = { readonly task: CacheTask; readonly done: Promise<void> };

/**
 * Whether the options name the block's file in the under store. A file that is not persisted yet
 * has no path there.
 */
export function isInUfs(
  options: OpenUfsBlockOptions | null | undefined,
): options is OpenUfsBlockOptions {
  return options?.ufsPath !== undefined && options.ufsPath !== "" && !options.blockInUfsTier;
}

type Deps = {
  readonly store: BlockStore;
  readonly committer: Committer;
  readonly fetcher: Fetcher;
  readonly peers: Pick<Peers, "read">;
  /** Whether a read of a part of a block has the rest fetched, too. */
  readonly fillsBlocks: boolean;
  readonly onEvent: (event: DataEvent) => void;
};

export class CacheJobs {
  readonly #deps: Deps;
  readonly #jobs = new Map<BlockId, Job>();
  readonly #slots = new Semaphores<string>(RUNNING_MAX);
  readonly #stopped = new AbortController();

  constructor(deps: Deps) {
    this.#deps = deps;
    setMaxListeners(0, this.#stopped.signal);
  }

  /**
   * Fetches a block. Resolves when it is on this worker.
   * @throws RockpoolError RESOURCE_EXHAUSTED when too many blocks wait; else the error that made
   * fetching fail
   */
  cache(task: CacheTask): Promise<void> {
    const { blockId, lengthBytes } = task;
    if (!task.isPassive) this.#deps.store.setExtra(blockId, false);
    if (this.#deps.store.has(blockId)) return Promise.resolve();
    // No file has an empty block. If one were stored, readers would take it for the whole block.
    if (lengthBytes <= 0)
      return Promise.reject(
        new RockpoolError(
          "INVALID_ARGUMENT",
          `Cannot cache block ${blockId}: its length is said to be ${lengthBytes}`,
        ),
      );
    const known = this.#jobs.get(blockId);
    // A passive job makes only an extra replica, and does not go to the under store.
    if (known?.task.isPassive && !task.isPassive)
      return Promise.allSettled([known.done]).then(() => this.cache(task));
    if (known !== undefined) return known.done;
    const queue = task.ufs === null ? "" : `${task.ufs.mountId} ${task.ufs.user}`;
    const waitingCount = this.#slots.waitingCount(queue);
    const { signal } = this.#stopped;
    if (signal.aborted || waitingCount >= QUEUED_MAX)
      return Promise.reject(
        new RockpoolError(
          "RESOURCE_EXHAUSTED",
          `Block ${blockId} is not cached: ${waitingCount} blocks wait already`,
          "Ask again later",
        ),
      );
    const done = this.#slots
      .run(queue, () => this.#run(task), signal)
      .finally(() => this.#jobs.delete(blockId));
    this.#jobs.set(blockId, { task, done });
    return done;
  }

  /**
   * Passive caching after a read, without waiting: copies from another worker, and from the under
   * store only with `fillsBlocks`. A failure is reported as an event.
   */
  cacheSoon(task: CacheTask): void {
    if (task.source === null && !this.#deps.fillsBlocks) return;
    this.cache({ ...task, isPassive: true }).catch((error: unknown) => {
      const reason = messageOf(error);
      this.#deps.onEvent({ kind: "blockNotCached", blockId: task.blockId, reason });
    });
  }

  /** Fails the waiting jobs, and resolves when the running ones have ended. */
  async stop(): Promise<void> {
    this.#stopped.abort("the worker stops");
    await Promise.allSettled([...this.#jobs.values()].map(({ done }) => done));
  }

  async #run(task: CacheTask): Promise<void> {
    if (this.#deps.store.has(task.blockId)) return;
    // A reader or a writer may be adding the block already.
    await this.#fetch(task).catch(ignoring("ALREADY_EXISTS"));
  }

  async #fetch(task: CacheTask): Promise<void> {
    const { source, ufs, blockId, lengthBytes, isPassive = false, findsHolders = false } = task;
    const { fetcher, fillsBlocks } = this.#deps;
    if (isInUfs(ufs)) {
      if (this.#deps.store.isBeyondPinLimit(blockId, lengthBytes))
        throw new RockpoolError(
          "RESOURCE_EXHAUSTED",
          `Block ${blockId} is not cached: pinned files take all space that this worker gives them`,
          "Unpin files, or add cache space",
        );
      const block = coldBlockOf(blockId, { ...ufs, blockSize: lengthBytes, noCache: false }, 0);
      const sources = { holder: source ?? undefined, isPeerOnly: isPassive && !fillsBlocks };
      const purpose = isPassive && source !== null ? "passive" : "load";
      return fetcher.load({ ...block, ...sources, findsHolders }, purpose);
    }
    if (source !== null) return this.#replicate(source, task);
    throw new RockpoolError("NOT_FOUND", `No source to cache block ${blockId} from`);
  }

  /** A block that no under store has is written like a client's: it may become the only replica. */
  async #replicate(
    source: BlockAddress,
    { blockId, lengthBytes, isPassive = false }: CacheTask,
  ): Promise<void> {
    const options = { reserveBytes: lengthBytes, isPinned: false, isOnProbation: isPassive };
    const writer = await this.#deps.store.createWriter(blockId, options);
    try {
      const peer: Source = {
        read: (span, suspectsDamage) =>
          this.#deps.peers.read(source, blockId, span, { request: { suspectsDamage } }),
      };
      for await (using piece of readInOrder([peer], { startBytes: 0, endBytes: lengthBytes }))
        await writer.append(piece);
      if (writer.lengthBytes !== lengthBytes)
        throw new RockpoolError(
          "DATA_LOSS",
          `The source of block ${blockId} has ${writer.lengthBytes} of ${lengthBytes} bytes`,
          "Reload the file's metadata: it was changed in the under store",
        );
      await writer.commit();
    } finally {
      await writer.abort();
    }
    await this.#deps.committer.commitCached(blockId, lengthBytes);
  }
}
