/**
 * The worker's calls to the leading master.
 * @module
 */

import type { StoreTree } from "../../base/common/directory_costs.ts";
import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import type { BlockId, InodeId } from "../../base/common/ids.ts";
import {
  BlockMasterClientService,
  BlockMasterWorkerService,
} from "../../network/proto/gen/block_master.ts";
import type { WorkerNetAddress } from "../../network/proto/gen/common.ts";
import { FileSystemMasterWorkerService } from "../../network/proto/gen/file_system_master.ts";
import { CacheShares, type ShareUse } from "../../network/proto/gen/rockpool_internal.ts";
import type { BlockAddress, LeaderCalls, LeaderPort, MountFacts } from "../api/worker_api.ts";
import type { BlockStore } from "../store/block_store.ts";
import type { PinList } from "../store/eviction/pins.ts";
import type { ShareAnswer } from "./share_sync.ts";

/** Where a worker serves blocks; empty for an incomplete address. */
export function blockAddressOf(address: WorkerNetAddress | undefined): BlockAddress[] {
  const host = address?.containerHost || address?.host;
  const port = address?.dataPort ?? address?.rpcPort;
  return host === undefined || port === undefined ? [] : [{ host, port }];
}

type PinAnswer = PinList & { readonly hasShares: boolean; readonly trees: readonly StoreTree[] };

export class Leader implements LeaderPort {
  readonly #calls: LeaderCalls;
  readonly #store: BlockStore;
  readonly #address: () => WorkerNetAddress;
  readonly #confirm: () => Promise<void>;
  #workerId: bigint | null = null;

  constructor(deps: {
    readonly calls: LeaderCalls;
    readonly store: BlockStore;
    /** This worker's address. Final once its port is bound. */
    readonly address: () => WorkerNetAddress;
    /** Resolves when every master that can be reached knows this worker. */
    readonly confirm: () => Promise<void>;
  }) {
    this.#calls = deps.calls;
    this.#store = deps.store;
    this.#address = deps.address;
    this.#confirm = deps.confirm;
  }

  /** All masters derive the id from the address alone, so one answer is kept for good. */
  async ownId(): Promise<bigint> {
    if (this.#workerId !== null) return this.#workerId;
    const { workerId } = await this.#calls.unary(BlockMasterWorkerService.methods.GetWorkerId, {
      workerNetAddress: this.#address(),
    });
    if (workerId === undefined)
      throw new RockpoolError("UNAVAILABLE", "The master gave this worker no id", "Try again");
    this.#workerId = workerId;
    return workerId;
  }

  async commitBlock(blockId: BlockId, lengthBytes: number, isWithFile = false): Promise<void> {
    try {
      await this.#commitOnce(blockId, lengthBytes, isWithFile);
    } catch (error) {
      if (!isRockpoolError(error, "NOT_FOUND")) throw error;
      // Either the block's file is gone, or the leader was restarted and does not know this worker
      // yet. Registering again helps in the second case.
      await this.#confirm();
      await this.#commitOnce(blockId, lengthBytes, isWithFile);
    }
  }

  async #commitOnce(blockId: BlockId, lengthBytes: number, isWithFile: boolean): Promise<void> {
    const workerId = await this.ownId();
    const tiers = this.#store.status();
    const { tierAlias, mediumType } = this.#store.placeOf(blockId) ?? {
      tierAlias: tiers[0]?.tierAlias,
    };
    await this.#calls.unary(BlockMasterWorkerService.methods.CommitBlock, {
      workerId,
      usedBytesOnTier: tiers.find((tier) => tier.tierAlias === tierAlias)?.usedBytes,
      ...{ tierAlias, mediumType },
      blockId,
      length: lengthBytes,
      ...(isWithFile ? { options: { isWithFile } } : {}),
    });
  }

  async mountOf(mountId: bigint): Promise<MountFacts> {
    const { ufsInfo } = await this.#calls.unary(FileSystemMasterWorkerService.methods.GetUfsInfo, {
      mountId,
    });
    if (ufsInfo?.uri === undefined)
      throw new RockpoolError(
        "NOT_FOUND",
        `There is no mount ${mountId}`,
        "Reload the file's metadata: its mount is gone",
      );
    return {
      ufsUri: ufsInfo.uri,
      isReadOnly: ufsInfo.properties?.readOnly === true,
      properties: ufsInfo.properties?.properties ?? new Map(),
      disk: ufsInfo.disk,
    };
  }

  async placesOf(blockId: BlockId, signal?: AbortSignal): Promise<readonly BlockAddress[]> {
    const { blockInfo } = await this.#calls.unary(
      BlockMasterClientService.methods.GetBlockInfo,
      { blockId },
      signal && { signal },
    );
    return (blockInfo?.locations ?? []).flatMap(({ workerAddress }) =>
      blockAddressOf(workerAddress),
    );
  }

  async pinnedFiles(): Promise<PinAnswer> {
    const {
      pinnedFileIds,
      unpersistedCount = pinnedFileIds.length,
      hasShares = false,
      trees,
    } = await this.#calls.unary(FileSystemMasterWorkerService.methods.GetPinnedFileIds, {});
    const ids = pinnedFileIds as readonly InodeId[]; // ids that the master gave out are file ids
    return {
      unpersisted: new Set(ids.slice(0, unpersistedCount)),
      byUsers: new Set(ids.slice(unpersistedCount)),
      hasShares,
      trees,
    };
  }

  async shares(uses: readonly ShareUse[], fileIds: readonly InodeId[]): Promise<ShareAnswer> {
    const request = { workerId: await this.ownId(), uses, fileIds };
    const { allowances, shareIds } = await this.#calls.unary(CacheShares.methods.Exchange, request);
    // Ids of the master.
    return {
      allowances: allowances as ShareAnswer["allowances"],
      shareIds: shareIds.map((id) => (id < 0n ? null : (id as InodeId))),
    };
  }
}
