/**
 * BlockMasterClientService: workers, capacity and block locations, for clients and administrators.
 * @module
 */

import { RockpoolError } from "../../base/common/errors.ts";
import { withDistinctPlacement } from "../../base/common/placement.ts";
import { ejectionDigest, preferHealthy } from "../../base/common/worker_faults.ts";
import {
  BlockMasterClientService,
  BlockMasterInfoField,
  type BlockMasterInfoInit,
  type DecommissionWorkerPOptions,
  type GetWorkerReportPOptions,
  WorkerInfoField,
  type WorkerInfoInit,
  WorkerRange,
} from "../../network/proto/gen/block_master.ts";
import { WorkerOutliers } from "../../network/proto/gen/rockpool_internal.ts";
import { ENCODED, type ServiceTable } from "../../network/rpc/service.ts";
import { SharedAnswer } from "../../network/rpc/shared_answer.ts";
import type { TierUsage, WorkerInfo } from "../model/api.ts";
import { preferResponsive } from "../model/offered_locations.ts";
import { leaderChange, leaderUnary, type MasterServicePorts, requireSuperuser } from "./ports.ts";
import {
  addressToWire,
  blockIdFromWire,
  blockInfoToWire,
  capacityOf,
  sumOf,
  usedOf,
  workerIdFromWire,
  workerInfoToWire,
} from "./wire_codec.ts";

export function blockClientService(ports: MasterServicePorts): ServiceTable {
  const { methods, name } = BlockMasterClientService;
  const { blocks } = ports;
  const liveTiers = () =>
    blocks.workers().flatMap((worker) => (isInUse(worker) ? worker.tiers : []));
  // Every worker asks for it, so a list for each request would cost the square of their number.
  const listOf = (choose: (offered: readonly WorkerInfo[]) => readonly WorkerInfo[]) =>
    new SharedAnswer(() => {
      const listed = choose(withDistinctPlacement(offeredWorkers(ports)));
      const workerInfos = listed.map((worker) => workerInfoToWire(worker, ports.nowMs()));
      return methods.GetWorkerInfoList.response.encode({ workerInfos });
    });
  const [allWorkers, healthyWorkers] = [listOf((all) => all), listOf(preferHealthy)];
  return {
    name,
    isAuthenticated: true,
    methods: [
      leaderUnary(ports, methods.GetBlockInfo, async ({ blockId }) => {
        const info = await blocks.getBlockInfo(blockIdFromWire(blockId));
        return { blockInfo: blockInfoToWire(info), isRestarting: info.isRestarting };
      }),
      leaderUnary(ports, methods.GetCapacityBytes, () => ({
        bytes: sumOf(liveTiers(), capacityOf),
      })),
      leaderUnary(ports, methods.GetUsedBytes, () => ({ bytes: sumOf(liveTiers(), usedOf) })),
      leaderUnary(ports, methods.GetBlockMasterInfo, ({ filters }) => ({
        blockMasterInfo: clusterInfo(blocks.workers(), filters),
      })),
      leaderUnary(
        ports,
        { ...methods.GetWorkerInfoList, response: ENCODED },
        ({ includesEjected }) => (includesEjected ? allWorkers : healthyWorkers).get(),
      ),
      leaderUnary(ports, methods.GetWorkerReport, (options) => ({
        workerInfos: blocks
          .workers()
          .filter((worker) => isWanted(worker, options))
          .map((worker) => onlyFields(workerInfoToWire(worker, ports.nowMs()), options)),
      })),
      // Lost storage directories are reported by the worker separately from its capacity.
      leaderUnary(ports, methods.GetWorkerLostStorage, () => ({
        workerLostStorageInfo: ports.configuration.reports
          .lostStorage(blocks)
          .map(({ address, lost }) => ({
            address: addressToWire(address),
            lostStorage: new Map([...lost].map(([tier, storage]) => [tier, { storage }])),
          })),
      })),
      leaderChange(ports, methods.DecommissionWorker, async (request, context) => {
        await requireSuperuser(ports, context, "decommission workers");
        const { address } = liveWorkerAt(blocks.workers(), request);
        const isKept = request.canRegisterAgain === false;
        await ports.setWorkerStanding(address, { isDecommissioned: true, isKept });
        return {};
      }),
      leaderChange(ports, methods.RemoveDisabledWorker, async (request, context) => {
        await requireSuperuser(ports, context, "enable workers");
        const { address } = liveWorkerAt(blocks.workers(), request);
        await ports.setWorkerStanding(address, { isDecommissioned: false, isKept: false });
        return {};
      }),
    ],
  };
}

export function workerOutliersService(ports: MasterServicePorts): ServiceTable {
  const { methods, name } = WorkerOutliers;
  const digest = new SharedAnswer(() => ejectionDigest(offeredWorkers(ports)));
  return {
    name,
    isAuthenticated: true,
    methods: [
      leaderUnary(ports, methods.ReportWaits, async ({ workerIds }) => {
        for (const id of workerIds) ports.workerHealth?.noteWaits(workerIdFromWire(id), 1);
        return { ejectionDigest: await digest.get() };
      }),
    ],
  };
}

function offeredWorkers({ blocks }: MasterServicePorts): readonly WorkerInfo[] {
  return preferResponsive(blocks.workers().filter(isInUse));
}

/** Whether new blocks may be placed on the worker, and its capacity counts. */
function isInUse({ isLive, isDecommissioned }: WorkerInfo): boolean {
  return isLive && !isDecommissioned;
}

/** @throws RockpoolError NOT_FOUND; FAILED_PRECONDITION for a worker that does not answer */
export function liveWorkerAt(
  workers: readonly WorkerInfo[],
  { workerHostname: host, workerWebPort }: Partial<DecommissionWorkerPOptions>,
): WorkerInfo {
  const webPort = workerWebPort ?? 0;
  const fitting = workers.filter(
    ({ address }) => address.host === host && (webPort === 0 || address.webPort === webPort),
  );
  const [found, ...more] = fitting;
  const name = webPort === 0 ? host : `${host}:${webPort}`;
  if (found === undefined)
    throw new RockpoolError(
      "NOT_FOUND",
      `No worker ${name} is known: there are ${workers.map(({ address }) => `${address.host}:${address.webPort}`).join(", ") || "none"}`,
      "Name a worker by its host and its web port",
    );
  if (more.length > 0)
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      `${fitting.length} workers run on ${host}: ${fitting.map(({ address }) => address.webPort).join(", ")}`,
      "Name one of them with its web port",
    );
  if (!found.isLive)
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `Worker ${name} is lost: it does not answer`,
      "Start it first; one that stays down needs nothing, since nothing is placed there",
    );
  return found;
}

/** The requested fields, or all when there is no filter. */
function clusterInfo(
  workers: readonly WorkerInfo[],
  filters: readonly BlockMasterInfoField[],
): BlockMasterInfoInit {
  const live = workers.filter(isInUse);
  const decommissioned = workers.filter((worker) => worker.isLive && worker.isDecommissioned);
  const tiers = live.flatMap((worker) => worker.tiers);
  const wants = (field: BlockMasterInfoField) => filters.length === 0 || filters.includes(field);
  const capacityBytes = sumOf(tiers, capacityOf);
  const usedBytes = sumOf(tiers, usedOf);
  return {
    ...(wants(BlockMasterInfoField.CAPACITY_BYTES) && { capacityBytes }),
    ...(wants(BlockMasterInfoField.CAPACITY_BYTES_ON_TIERS) && {
      capacityBytesOnTiers: sumByTier(tiers, capacityOf),
    }),
    ...(wants(BlockMasterInfoField.FREE_BYTES) && { freeBytes: capacityBytes - usedBytes }),
    ...(wants(BlockMasterInfoField.LIVE_WORKER_NUM) && { liveWorkerNum: live.length }),
    ...(wants(BlockMasterInfoField.LOST_WORKER_NUM) && {
      lostWorkerNum: workers.length - live.length - decommissioned.length,
    }),
    ...(wants(BlockMasterInfoField.USED_BYTES) && { usedBytes }),
    ...(wants(BlockMasterInfoField.USED_BYTES_ON_TIERS) && {
      usedBytesOnTiers: sumByTier(tiers, usedOf),
    }),
    ...(wants(BlockMasterInfoField.DECOMMISSIONED_WORKER_NUM) && {
      decommissionedWorkerNum: decommissioned.length,
    }),
  };
}

function sumByTier(tiers: readonly TierUsage[], pick: (tier: TierUsage) => number) {
  const sums = new Map<string, number>();
  for (const tier of tiers) sums.set(tier.alias, (sums.get(tier.alias) ?? 0) + pick(tier));
  return sums;
}

function isWanted(worker: WorkerInfo, { workerRange, addresses }: GetWorkerReportPOptions) {
  switch (workerRange ?? WorkerRange.ALL) {
    case WorkerRange.LIVE:
      return isInUse(worker);
    case WorkerRange.LOST:
      return !worker.isLive;
    case WorkerRange.DECOMMISSIONED:
      return worker.isLive && worker.isDecommissioned;
    case WorkerRange.SPECIFIED:
      return addresses.includes(worker.address.host);
    default:
      return true;
  }
}

/** The filter that includes each field of a report. */
const FIELDS: Readonly<Record<keyof WorkerInfoInit, WorkerInfoField>> = {
  id: WorkerInfoField.ID,
  placementId: WorkerInfoField.ID,
  address: WorkerInfoField.ADDRESS,
  lastContactSec: WorkerInfoField.LAST_CONTACT_SEC,
  state: WorkerInfoField.STATE,
  ejection: WorkerInfoField.STATE,
  capacityBytes: WorkerInfoField.WORKER_CAPACITY_BYTES,
  usedBytes: WorkerInfoField.WORKER_USED_BYTES,
  startTimeMs: WorkerInfoField.START_TIME_MS,
  capacityBytesOnTiers: WorkerInfoField.WORKER_CAPACITY_BYTES_ON_TIERS,
  usedBytesOnTiers: WorkerInfoField.WORKER_USED_BYTES_ON_TIERS,
  buildVersion: WorkerInfoField.BUILD_VERSION,
  numVCpu: WorkerInfoField.NUM_VCPU,
};

function onlyFields(
  worker: WorkerInfoInit,
  { fieldRanges }: GetWorkerReportPOptions,
): WorkerInfoInit {
  if (fieldRanges.length === 0) return worker;
  return Object.fromEntries(
    Object.entries(worker).filter(
      ([key]) => fieldRanges.includes(FIELDS[key as keyof WorkerInfoInit]), // the keys of a WorkerInfoInit
    ),
  );
}
