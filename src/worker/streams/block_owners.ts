/**
 * Finds the worker that fetches and caches a block (common/placement.ts). Rockpool's clients go
 * there by themselves. Alluxio's ask any worker, which relays their cold reads.
 * @module
 */
import { isRockpoolError } from "../../common/errors.ts";
import type { BlockId } from "../../common/ids.ts";
import { byOwnership } from "../../common/placement.ts";
import { BlockMasterClientService } from "../../proto/gen/block_master.ts";
import type { World } from "../../world/ports.ts";
import { withTimeLimit } from "../../world/waiting.ts";
import type { BlockAddress, LeaderCalls } from "../api/worker_api.ts";
import { blockAddressOf } from "../masters/leader.ts";

const LIST_TTL_MS = 2000;
/** So the leader sends at most 50 lists a second, however many workers ask. */
const LIST_TTL_PER_WORKER_MS = 20;
const LEADER_TIMEOUT_MS = 1000;

type Worker = BlockAddress & { readonly id: bigint; readonly capacityBytes: number };

type Deps = Pick<World, "clock" | "timers"> & {
  readonly calls: LeaderCalls;
  readonly isOwn: (address: BlockAddress) => boolean;
};

export class BlockOwners {
  readonly #deps: Deps;
  #workers: Promise<readonly Worker[]> = Promise.resolve([]);
  #askedMs = -Infinity;
  #ttlMs = LIST_TTL_MS;

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  /** Null when this worker is the owner, or knows no other. */
  async of(blockId: BlockId): Promise<BlockAddress | null> {
    const nowMs = this.#deps.clock.monotonicMs();
    if (nowMs - this.#askedMs >= this.#ttlMs) {
      this.#askedMs = nowMs;
      this.#workers = this.#ask(this.#workers);
    }
    const [owner] = byOwnership(blockId, await this.#workers);
    return owner === undefined || this.#deps.isOwn(owner) ? null : owner;
  }

  /** An owner has failed, so the list may be out of date. */
  suspect(): void {
    this.#ttlMs = LIST_TTL_MS;
  }

  async #ask(former: Promise<readonly Worker[]>): Promise<readonly Worker[]> {
    const { calls, timers } = this.#deps;
    try {
      const { workerInfos } = await withTimeLimit(timers, LEADER_TIMEOUT_MS, (signal) =>
        calls.unary(BlockMasterClientService.methods.GetWorkerInfoList, {}, { signal }),
      );
      this.#ttlMs = Math.max(LIST_TTL_MS, LIST_TTL_PER_WORKER_MS * workerInfos.length);
      return workerInfos.flatMap(({ id = 0n, capacityBytes = 0, address }) =>
        blockAddressOf(address).map((place) => ({ ...place, id, capacityBytes })),
      );
    } catch (error) {
      if (!isRockpoolError(error)) throw error;
      return former;
    }
  }
}
