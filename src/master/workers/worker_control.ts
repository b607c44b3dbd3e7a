/**
 * The leading master's calls to workers: `rockpool.internal.WorkerControl` on their RPC port.
 *
 * Connections are opened on demand and kept for later calls. Pings detect a worker that vanished,
 * and a deadline that depends on the file's size ends calls that hang.
 * @module
 */

import type { WorkerNetAddress } from "../../base/common/file_facts.ts";
import type { BlockId, InodeId } from "../../base/common/ids.ts";
import { BlockWorker } from "../../network/proto/gen/block_worker.ts";
import {
  WorkerControl as WorkerControlService,
  WorkerPeers,
} from "../../network/proto/gen/rockpool_internal.ts";
import { type Credentials, openChannel, type RpcChannel } from "../../network/rpc/channel.ts";
import type {
  PersistResult,
  PersistTask,
  WorkerControl,
} from "../leader/durability/persist_task.ts";
import type { CopyTask } from "../leader/replication/copy_scheduler.ts";
import type { CopyControl } from "../leader/replication/replication_keeper.ts";
import type { ProbeCalls, StorePlace } from "./health/probes.ts";
import { blockRefsOf, StagingCall } from "./staging_call.ts";

/** An under store that is slower than this counts as stuck. */
const BYTES_PER_MS_MIN = 1000;
/** Minimum deadline, for waiting tasks and under stores that open files slowly. */
const DEADLINE_MIN_MS = 10 * 60_000;
/**
 * Minimum deadline for a block, which may wait for other fetches of the worker, or is compared with
 * another worker's copy.
 */
const COPY_DEADLINE_MIN_MS = 60_000;
/**
 * Deadline for a change of standing; the worker sends a heartbeat to each master, one of which may
 * be unreachable.
 */
const STANDING_WITHIN_MS = 15_000;
const PROBE_WITHIN_MS = 10_000;
/** Two lost pings, after which the worker also counts as lost. */
const KEEPALIVE = { timeMs: 10_000, timeoutMs: 5000 };
/** Maximum number of open connections; beyond it, the least recently used idle ones are closed. */
const CHANNELS_MAX = 64;

type Entry = { readonly channel: RpcChannel; callCount: number };

/**
 * Like clients, prefers the container's host name, which is reachable inside a container network.
 */
function hostOf({ host, containerHost }: WorkerNetAddress): string {
  return containerHost === "" ? host : containerHost;
}

export class WorkerControlClient implements WorkerControl, CopyControl, ProbeCalls {
  readonly #auth: Credentials;
  /** Connections by address, least recently used first. */
  readonly #entries = new Map<string, Entry>();

  constructor(auth: Credentials) {
    this.#auth = auth;
  }

  /**
   * @throws RockpoolError errors of the worker; UNAVAILABLE when it is unreachable; CANCELLED when
   * `signal` aborts
   */
  async persistFile(
    worker: WorkerNetAddress,
    task: PersistTask,
    signal: AbortSignal,
    obsolete?: AbortSignal,
  ): Promise<PersistResult> {
    const { blocks, laterBlocks, ...file } = task;
    const lengthBytes = blocks.reduce((sum, block) => sum + block.lengthBytes, 0);
    const isGrowing = laterBlocks !== undefined;
    const request = { ...file, blocks: blockRefsOf(blocks), ...(isGrowing && { isGrowing }) };
    const deadlineMs = DEADLINE_MIN_MS + Math.ceil(lengthBytes / BYTES_PER_MS_MIN);
    const options = isGrowing ? { signal } : { deadlineMs, signal };
    const { methods } = WorkerControlService;
    return this.#call(worker, async (entry) => {
      const stream = await entry.channel.bidi(methods.StageFile, options);
      entry.callCount++;
      const call = new StagingCall(stream, signal, () => entry.callCount--);
      return call.stage(request, obsolete, laterBlocks);
    });
  }

  compareLinks(...[witness, workers, limit]: Parameters<ProbeCalls["compareLinks"]>) {
    const peerOf = (worker: WorkerNetAddress) => ({ host: hostOf(worker), port: worker.dataPort });
    const request = {
      suspect: peerOf(workers.suspect),
      reference: peerOf(workers.reference),
      ...limit,
    };
    return this.#call(witness, ({ channel }) =>
      channel.unary(WorkerPeers.methods.CompareLinks, request, { deadlineMs: PROBE_WITHIN_MS }),
    );
  }

  ping(worker: WorkerNetAddress): Promise<unknown> {
    return this.#call(worker, ({ channel }) =>
      channel.unary(WorkerPeers.methods.Probe, {}, { deadlineMs: PROBE_WITHIN_MS }),
    ).catch(() => null);
  }

  reachesStore(worker: WorkerNetAddress, request: StorePlace): Promise<boolean> {
    return this.#call(worker, ({ channel }) =>
      channel.unary(WorkerControlService.methods.ProbeStore, request, {
        deadlineMs: PROBE_WITHIN_MS,
      }),
    ).then(
      () => true,
      () => false,
    );
  }

  /** Asks workers for the receipt of a staged file. @returns "" when none that answers has it */
  findReceipt(workers: readonly WorkerNetAddress[], fileId: InodeId): Promise<string> {
    const { GetReceipt } = WorkerControlService.methods;
    const ask = async (worker: WorkerNetAddress) => {
      const { receipt } = await this.#call(worker, ({ channel }) =>
        channel.unary(GetReceipt, { fileId }, { deadlineMs: KEEPALIVE.timeMs }),
      );
      return receipt ?? Promise.reject();
    };
    return Promise.any(workers.map(ask)).catch(() => "");
  }

  /** Whether one of the workers that answer has a block, committed or not. */
  async findBlock(workers: readonly WorkerNetAddress[], blockId: BlockId): Promise<boolean> {
    const { HasBlock } = WorkerControlService.methods;
    const ask = (worker: WorkerNetAddress) =>
      this.#call(worker, ({ channel }) =>
        channel.unary(HasBlock, { blockId }, { deadlineMs: KEEPALIVE.timeMs }),
      );
    const answers = await Promise.allSettled(workers.map(ask));
    return answers.some((answer) => answer.status === "fulfilled" && answer.value.isThere);
  }

  /** Makes a call that may take long, and keeps its connection open meanwhile. */
  async #call<T>(worker: WorkerNetAddress, call: (entry: Entry) => Promise<T>): Promise<T> {
    const entry = this.#entryOf(worker);
    entry.callCount++;
    try {
      return await call(entry);
    } finally {
      entry.callCount--;
    }
  }

  /**
   * Uses the same request as clients, so that the worker fetches the block only once for all.
   * @throws RockpoolError errors of the worker; UNAVAILABLE; CANCELLED
   */
  async cacheBlock(worker: WorkerNetAddress, task: CopyTask, signal: AbortSignal): Promise<void> {
    const { blockId, lengthBytes, offsetBytes, source, ufs } = task;
    const request = {
      blockId,
      length: lengthBytes,
      ...(source === null ? {} : { sourceHost: hostOf(source), sourcePort: source.dataPort }),
      openUfsBlockOptions:
        ufs === null
          ? {}
          : {
              ufsPath: ufs.path,
              mountId: ufs.mountId,
              offsetInFile: offsetBytes,
              blockSize: lengthBytes,
            },
      async: false,
    };
    const deadlineMs = COPY_DEADLINE_MIN_MS + Math.ceil(lengthBytes / BYTES_PER_MS_MIN);
    await this.#call(worker, ({ channel }) =>
      channel.unary(BlockWorker.methods.Cache, request, { deadlineMs, signal }),
    );
  }

  /**
   * @throws RockpoolError FAILED_PRECONDITION while a client reads the block there, or when no
   * other worker is found to have it
   */
  async dropCopy(
    worker: WorkerNetAddress,
    { blockId, lengthBytes }: { readonly blockId: BlockId; readonly lengthBytes: number },
    keeper: WorkerNetAddress | null,
    signal: AbortSignal,
  ): Promise<void> {
    const request = keeper === null ? { blockId } : { blockId, keeper };
    const deadlineMs = COPY_DEADLINE_MIN_MS + Math.ceil(lengthBytes / BYTES_PER_MS_MIN);
    const { DropCopy } = WorkerControlService.methods;
    await this.#call(worker, ({ channel }) =>
      channel.unary(DropCopy, request, { deadlineMs, signal }),
    );
  }

  /** @throws RockpoolError when the worker has no such medium, or no room there */
  async moveBlock(
    worker: WorkerNetAddress,
    { blockId, lengthBytes }: { readonly blockId: BlockId; readonly lengthBytes: number },
    mediumType: string,
    signal: AbortSignal,
  ): Promise<void> {
    const deadlineMs = COPY_DEADLINE_MIN_MS + Math.ceil(lengthBytes / BYTES_PER_MS_MIN);
    await this.#call(worker, ({ channel }) =>
      channel.unary(BlockWorker.methods.MoveBlock, { blockId, mediumType }, { deadlineMs, signal }),
    );
  }

  /**
   * Resolves when the worker has told all masters.
   * @throws RockpoolError UNAVAILABLE when it is unreachable
   */
  async setStanding(
    worker: WorkerNetAddress,
    standing: { readonly isDecommissioned: boolean; readonly isKept: boolean },
  ): Promise<void> {
    const { methods } = WorkerControlService;
    const { channel } = this.#entryOf(worker);
    await channel.unary(methods.SetStanding, standing, { deadlineMs: STANDING_WITHIN_MS });
  }

  close(): void {
    for (const { channel } of this.#entries.values()) channel.close();
    this.#entries.clear();
  }

  #entryOf(address: WorkerNetAddress): Entry {
    const { rpcPort: port } = address;
    const host = hostOf(address);
    const key = `${host}:${port}`;
    const entry = this.#entries.get(key) ?? {
      channel: openChannel({ host, port, auth: this.#auth, keepalive: KEEPALIVE }),
      callCount: 0,
    };
    this.#entries.delete(key);
    this.#entries.set(key, entry);
    for (const [other, { channel, callCount }] of this.#entries) {
      if (this.#entries.size <= CHANNELS_MAX) break;
      if (callCount > 0 || other === key) continue;
      this.#entries.delete(other);
      channel.close();
    }
    return entry;
  }
}
