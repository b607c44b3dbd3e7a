/**
 * For masters in tests that have no real workers. Such tests persist files through the queue.
 * @module
 */
import { RockpoolError } from "../../../base/common/errors.ts";
import type { WorkerId } from "../../../base/common/ids.ts";
import type { WorkerInfo } from "../../model/api.ts";
import type { Workers } from "./uploaders.ts";

export const NO_WORKERS: Workers = {
  workers: () => [],
  control: { persistFile: () => Promise.reject(new RockpoolError("UNAVAILABLE", "No worker")) },
  health: { suspectStore: () => {}, cutOffMs: () => null },
};

/** A live worker. @param host a letter and its id, such as "w1" */
export function workerOf(host: string, capacityBytes = 100 * 2 ** 20): WorkerInfo {
  const address = {
    ...{ host, containerHost: "", rpcPort: 1, dataPort: 1, webPort: 1 },
    ...{ domainSocketPath: "", tiers: [] },
  };
  return {
    ...{ id: BigInt(host.slice(1)) as WorkerId, address, isLive: true, isDecommissioned: false },
    ...{ lastContactMs: 0, startedMs: 0, buildVersion: "", buildRevision: "" },
    ...{ vcpuCount: 1, blockCount: 0 },
    tiers: [{ alias: "MEM", capacityBytes, usedBytes: 0 }],
  };
}
