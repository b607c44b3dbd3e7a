/**
 * This worker's view of the workers that own blocks. Views may differ for some seconds, which can
 * cost a second fetch, but never fails a read.
 * @module
 */

import { isRockpoolError } from "../../base/common/errors.ts";
import type { BlockId } from "../../base/common/ids.ts";
import { byOwnership, type Candidate } from "../../base/common/placement.ts";
import { ejectionFromWire, preferHealthy } from "../../base/common/worker_faults.ts";
import { SingleFlight } from "../../base/world/concurrency.ts";
import type { World } from "../../base/world/ports.ts";
import { orTimeout, withTimeLimit } from "../../base/world/waiting.ts";
import { BlockMasterClientService } from "../../network/proto/gen/block_master.ts";
import { WorkerOutliers } from "../../network/proto/gen/rockpool_internal.ts";
import { Ejections } from "../../network/rpc/ejections.ts";
import type { BlockAddress, LeaderCalls } from "../api/worker_api.ts";
import { blockAddressOf } from "../masters/leader.ts";
import { peerKey } from "./peers.ts";

const LIST_TTL_MS = 2000;
/** So the leader sends at most 50 lists a second, however many workers ask. */
const LIST_TTL_PER_WORKER_MS = 20;
const LEADER_TIMEOUT_MS = 1000;
const READ_WAIT_MS = 300;
/** Longer than the pauses of a handover, and than the time until one begins. */
const REBALANCING_MS = 60_000;

export type Member = BlockAddress &
  Candidate & { readonly isSelf: boolean; readonly isEmpty: boolean };

type Deps = Pick<World, "clock" | "timers"> & {
  readonly calls: LeaderCalls;
  readonly isOwn: (address: BlockAddress) => boolean;
};

export function listTtlMs(workerCount: number): number {
  return Math.max(LIST_TTL_MS, LIST_TTL_PER_WORKER_MS * workerCount);
}

export class Members {
  readonly ejections = new Ejections({
    report: async (workerIds) =>
      (await this.#deps.calls.unary(WorkerOutliers.methods.ReportWaits, { workerIds }))
        .ejectionDigest,
    refresh: () => this.refresh(),
  });
  readonly #deps: Deps;
  #list: readonly Member[] = [];
  /** Also those that are ejected. */
  #addresses: ReadonlySet<string> = new Set();
  readonly #refreshing = new SingleFlight();
  #usedMs = -Infinity;
  #askedMs = -Infinity;
  #rebalancedMs = -Infinity;

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  get list(): readonly Member[] {
    return this.#list;
  }

  /** Whether former owners may still hold blocks that this worker owns now. */
  get isRebalancing(): boolean {
    return this.#deps.clock.monotonicMs() - this.#rebalancedMs < REBALANCING_MS;
  }

  noteRebalancing(): void {
    this.#rebalancedMs = this.#deps.clock.monotonicMs();
  }

  find(id: bigint | undefined): Member | undefined {
    return id === undefined ? undefined : this.#list.find((member) => member.id === id);
  }

  /** Whether the leader knows a worker at this address. */
  async has(address: BlockAddress): Promise<boolean> {
    if (!this.#addresses.has(peerKey(address))) await this.refresh();
    return this.#addresses.has(peerKey(address));
  }

  /** The owner of a block, and its substitutes before this worker. Empty for the owner itself. */
  ownersOf(blockId: BlockId): Member[] {
    const ranked = byOwnership(blockId, this.#list);
    const ownRank = ranked.findIndex(({ isSelf }) => isSelf);
    return ownRank < 0 ? ranked : ranked.slice(0, ownRank);
  }

  /** Keeps the list current for reads. Only those after a pause wait for the leader. */
  async prepare(): Promise<void> {
    const nowMs = this.#deps.clock.monotonicMs();
    const ttlMs = listTtlMs(this.#list.length);
    if (nowMs - this.#usedMs >= ttlMs)
      await orTimeout(this.refresh(), READ_WAIT_MS, { timers: this.#deps.timers });
    else if (nowMs - this.#askedMs >= ttlMs) void this.refresh();
    this.#usedMs = nowMs;
  }

  /** Keeps the former list if no leader answers. */
  refresh(): Promise<void> {
    return this.#refreshing.run(() => this.#ask());
  }

  async #ask(): Promise<void> {
    const { calls, clock, timers, isOwn } = this.#deps;
    this.#askedMs = clock.monotonicMs();
    try {
      const { workerInfos } = await withTimeLimit(
        (signal) =>
          calls.unary(
            BlockMasterClientService.methods.GetWorkerInfoList,
            { includesEjected: true },
            { signal },
          ),
        LEADER_TIMEOUT_MS,
        { timers },
      );
      const all = workerInfos.flatMap(({ id = 0n, placementId, capacityBytes = 0, ...info }) =>
        blockAddressOf(info.address).map((address) => {
          const state = { isSelf: isOwn(address), isEmpty: !info.usedBytes };
          return {
            id,
            placementId,
            capacityBytes,
            ...address,
            ...state,
            ...ejectionFromWire(info.ejection),
          };
        }),
      );
      this.ejections.set(new Map(all.map((one) => [peerKey(one), one])));
      this.#addresses = new Set(all.map(peerKey));
      const list = preferHealthy(all);
      if (gainsBlocks(this.#list, list)) this.noteRebalancing();
      this.#list = list;
    } catch (error) {
      if (!isRockpoolError(error)) throw error;
    }
  }
}

/** Whether this worker has joined others that have blocks, or another one has left. */
function gainsBlocks(before: readonly Member[], now: readonly Member[]): boolean {
  if (!before.some(({ isSelf }) => isSelf)) return now.some((one) => !one.isSelf && !one.isEmpty);
  const ids = new Set(now.map(({ id }) => id));
  return before.some(({ id }) => !ids.has(id));
}
