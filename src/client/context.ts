/**
 * Objects and time limits that all streams of one file system share.
 * @module
 */

import type { WorkerNetAddress } from "../base/common/file_facts.ts";
import { preferHealthy } from "../base/common/worker_faults.ts";
import type { Semaphores } from "../base/world/concurrency.ts";
import type { Random } from "../base/world/ports.ts";
import { throwIfAborted } from "../base/world/waiting.ts";
import { Ejections } from "../network/rpc/ejections.ts";
import type { RetryListener } from "../network/rpc/master_channel.ts";
import type { WorkerLiveness } from "../network/rpc/worker_liveness.ts";
import type { Quotas } from "./admin/quotas.ts";
import type { ReadType } from "./file_status.ts";
import type { MasterClient } from "./master_client.ts";
import type { CallOptions, ConnectOptions, ReplayMemory, Timeouts } from "./options.ts";
import type { LocalBlockPort, Signal, WorkerPort } from "./ports.ts";
import type { ChunkSize } from "./read/chunk_size.ts";
import { addressKey, type Locality, type WorkerView } from "./workers/block_policy.ts";

export const DEFAULT_TIMEOUTS: Timeouts = {
  // Alluxio waits three minutes. Here a stalled reader can use other copies.
  streamStallMs: 30_000,
  // A worker's commit may have to wait for the election of a new leader.
  commitMs: 300_000,
  workerSearchMs: 60_000,
  writeRetryMs: 120_000,
  workerAbsenceMs: 10_000,
  // A new leader answers within a second. If the outcome stays unknown, the user has to look for
  // the file.
  settleMs: 5000,
};

export function timeoutsOf(given: Pick<ConnectOptions, "timeouts" | "callTimeoutMs">): Timeouts {
  const writeRetryMs =
    given.timeouts?.workerSearchMs ?? given.callTimeoutMs ?? DEFAULT_TIMEOUTS.writeRetryMs;
  return { ...DEFAULT_TIMEOUTS, writeRetryMs, ...given.timeouts };
}

export type ClientContext = {
  readonly master: MasterClient;
  readonly quotas: Quotas;
  readonly workerPort: WorkerPort;
  /** Absent: blocks of this host come by the worker's streams, too. */
  readonly localBlocks?: LocalBlockPort;
  readonly workers: WorkerDirectory;
  readonly liveness: WorkerLiveness<WorkerNetAddress>;
  readonly here: Locality;
  readonly random: Random;
  readonly timeouts: Timeouts;
  /** Default: that of the data plane. */
  readonly replayMemory?: ReplayMemory | undefined;
  /**
   * Limits whole reads of each mount, which end by themselves. Streams are not counted, since they
   * last as long as their readers like. The key of cached blocks is null.
   */
  readonly readSlots: Semaphores<bigint | null>;
  /** The streams to which workers may send ahead of their readers. */
  readonly sendingAhead: Set<object>;
  readonly chunkSize: ChunkSize;
  /** Called for each block that it reads or writes. */
  readonly onTransfer?: () => void;
  /**
   * Limits small files whose streams were ended, and that are being sent and completed. The keys
   * are the mounts to whose stores the files go; null: only to workers.
   */
  readonly smallFileSlots: Semaphores<bigint | null>;
  /** The user for reads of the under store. */
  readonly user: string;
  /** Called when all workers have failed a read or a write, and are tried again. */
  readonly onRetry?: RetryListener | undefined;
  /** Whether reads at a path go through the worker of this host, which keeps extra replicas. */
  cachesPassively(path: string, signal: Signal): Promise<boolean>;
  /** The read type of calls that name none. */
  readTypeAt(path: string, signal: Signal): Promise<ReadType>;
  /** Registers background work. Only `close()` waits for it, for a moment. Errors are ignored. */
  inBackground(work: Promise<unknown>): void;
};

/**
 * Maximum age of the list of workers. The masters leave out silent workers, so one that is back
 * may stay unused for this long.
 */
const LIST_AGE_MAX_MS = 30_000;
/** The same for a list with fewer workers than a block needs, which costs it a copy. */
const SHORT_LIST_AGE_MAX_MS = 1000;

/** The cluster's workers. The list is fetched again when it is old or was wrong. */
export class WorkerDirectory {
  readonly ejections = new Ejections({
    report: (workerIds) => this.#master.reportWaits(workerIds),
    refresh: () => this.#pending ?? this.#read(),
  });
  readonly #master: MasterClient;
  #list: readonly WorkerView[] = [];
  #pending: Promise<readonly WorkerView[]> | null = null;
  #readAtMs = Number.NEGATIVE_INFINITY;
  readonly #isWanted: (address: WorkerNetAddress) => boolean;

  /** @param isWanted false for workers that this client must not use */
  constructor(master: MasterClient, isWanted: (address: WorkerNetAddress) => boolean = () => true) {
    this.#master = master;
    this.#isWanted = isWanted;
  }

  /** Whether the last list had exactly one worker. */
  get isSingle(): boolean {
    return this.#list.length === 1;
  }

  async list(signal: Signal): Promise<readonly WorkerView[]> {
    // An empty list is not kept, because the first worker may register at any moment.
    const isFresh = performance.now() - this.#readAtMs < LIST_AGE_MAX_MS;
    if (isFresh && this.#list.length > 0) return this.#list;
    throwIfAborted(signal);
    // Callers at the same time share one request. It ignores their signals, since others may wait
    // for it.
    this.#pending ??= this.#read();
    return this.#pending;
  }

  /** The workers that own blocks. */
  async owners(signal: Signal): Promise<readonly WorkerView[]> {
    return preferHealthy(await this.list(signal));
  }

  async #read(): Promise<readonly WorkerView[]> {
    const askedMs = performance.now();
    try {
      const all = await this.#master.workers(null);
      this.#list = all.filter(({ address }) => this.#isWanted(address));
      this.ejections.set(
        new Map(
          all.map(({ id, address, ejection }) => [
            addressKey(address),
            { id, host: address.host, ejection },
          ]),
        ),
      );
      this.#readAtMs = askedMs;
      return this.#list;
    } finally {
      this.#pending = null;
    }
  }

  /** Drops a list with fewer live workers, unless it is new: one may have started since. */
  expect(count: number): void {
    if (performance.now() - this.#readAtMs < SHORT_LIST_AGE_MAX_MS) return;
    if (this.#list.filter(({ isLive }) => isLive).length < count) this.invalidate();
  }

  /** A list that is at most a second old. */
  recent(signal: Signal): Promise<readonly WorkerView[]> {
    this.expect(Number.POSITIVE_INFINITY);
    return this.list(signal);
  }

  /** Drops the list, because a worker in it did not answer. */
  invalidate(): void {
    this.#readAtMs = Number.NEGATIVE_INFINITY;
  }
}

export function signalOf(options: CallOptions): Signal {
  return options.signal ?? null;
}
