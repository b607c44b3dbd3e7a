/**
 * Administration of a cluster, except its files: metrics, proxies, and workers to take out of
 * service.
 * @module
 */

import type { WorkerNetAddress } from "../../base/common/file_facts.ts";
import type { ActivityQuery, ActivityReport } from "../../base/telemetry/activity_report.ts";
import type { HealthReport } from "../../base/telemetry/health_report.ts";
import { BlockMasterClientService } from "../../network/proto/gen/block_master.ts";
import { BlockWorker } from "../../network/proto/gen/block_worker.ts";
import { MetricType } from "../../network/proto/gen/common.ts";
import { FileSystemMasterClientService } from "../../network/proto/gen/file_system_master.ts";
import { MetaMasterClientService } from "../../network/proto/gen/meta_master.ts";
import { MetricsMasterClientService } from "../../network/proto/gen/metric_master.ts";
import {
  ClusterActivity,
  type GetOnlyCopiesResponse,
  type GetStoreChangesResponse,
  type StoreChange,
  UnderStoreAdmin,
} from "../../network/proto/gen/rockpool_internal.ts";
import type { MasterPort, WorkerPort } from "../ports.ts";

export type MetricValue = {
  /** COUNTER, GAUGE, METER, …, as the master names it. */
  readonly type: string;
  readonly value: number | string;
};

export type ProxyStatus = {
  /** "host:rpcPort". */
  readonly address: string;
  /** ACTIVE or LOST. */
  readonly state: string;
  readonly startedMs: number;
  readonly lastHeartbeatMs: number;
  readonly version: string;
  readonly revision: string;
};

/** A worker as the administrator names it. The web port distinguishes workers on one host. */
export type NamedWorker = { readonly host: string; readonly webPort: number };

/** Long, because a cache of terabytes has hundreds of thousands of files to remove. */
const FREE_WORKER_MS = 10 * 60_000;
const CLEAR_METRICS_MS = 10_000;

export class ClusterAdmin {
  readonly #masters: MasterPort;
  readonly #workers: WorkerPort;

  constructor(masters: MasterPort, workers: WorkerPort) {
    this.#masters = masters;
    this.#workers = workers;
  }

  /** Metrics of the leading master, by name. */
  async metrics(): Promise<ReadonlyMap<string, MetricValue>> {
    const { methods } = MetricsMasterClientService;
    const { metrics } = await this.#masters.unary(methods.GetMetrics, {}, null);
    const nameOf = (type: MetricType | undefined) =>
      Object.entries(MetricType).find(([, number]) => number === type)?.[0] ?? "GAUGE";
    return new Map(
      [...metrics].map(([name, one]) => [
        name,
        { type: nameOf(one.metricType), value: one.stringValue ?? one.doubleValue ?? 0 },
      ]),
    );
  }

  /** Resets the metrics of the leading master. */
  async clearMasterMetrics(): Promise<void> {
    await this.#masters.unary(MetricsMasterClientService.methods.ClearMetrics, {}, null);
  }

  async clearWorkerMetrics(worker: WorkerNetAddress): Promise<void> {
    await this.#workers.unary(worker, BlockWorker.methods.ClearMetrics, {}, CLEAR_METRICS_MS);
  }

  async proxies(): Promise<readonly ProxyStatus[]> {
    const { methods } = MetaMasterClientService;
    const { proxyStatuses } = await this.#masters.unary(methods.ListProxyStatus, {}, null);
    return proxyStatuses.map((proxy) => ({
      address: `${proxy.address?.host ?? ""}:${proxy.address?.rpcPort ?? 0}`,
      state: proxy.state ?? "",
      startedMs: proxy.startTime ?? 0,
      lastHeartbeatMs: proxy.lastHeartbeatTime ?? 0,
      version: proxy.version?.version ?? "",
      revision: proxy.version?.revision ?? "",
    }));
  }

  /** Threads that hold the state lock, which stops all changes, or wait for it. */
  async stateLockHolders(): Promise<readonly string[]> {
    const { methods } = FileSystemMasterClientService;
    return (await this.#masters.unary(methods.GetStateLockHolders, {}, null)).threads;
  }

  /** Drops all blocks of a worker that may be dropped. Resolves when they are gone. */
  async freeWorker(worker: WorkerNetAddress): Promise<void> {
    await this.#workers.unary(worker, BlockWorker.methods.FreeWorker, {}, FREE_WORKER_MS);
  }

  /** Takes a worker out of service: clients no longer use it. */
  async decommission(worker: NamedWorker, canRegisterAgain: boolean): Promise<void> {
    await this.#masters.unary(
      BlockMasterClientService.methods.DecommissionWorker,
      { workerHostname: worker.host, workerWebPort: worker.webPort, canRegisterAgain },
      null,
    );
  }

  /** Allows a decommissioned worker to register again. */
  async enable(worker: NamedWorker): Promise<void> {
    await this.#masters.unary(
      BlockMasterClientService.methods.RemoveDisabledWorker,
      { workerHostname: worker.host, workerWebPort: worker.webPort },
      null,
    );
  }

  /** Files that would be lost with a decommissioned worker. */
  async onlyCopiesAt(worker: NamedWorker): Promise<GetOnlyCopiesResponse> {
    const { methods } = UnderStoreAdmin;
    const request = { workerHost: worker.host, workerWebPort: worker.webPort };
    return this.#masters.unary(methods.GetOnlyCopies, request, null);
  }

  /** Changes that under stores have not carried out, oldest first. */
  async storeChanges(): Promise<readonly StoreChange[]> {
    return (await this.unfinishedInStores()).changes;
  }

  /** The same, with the files that could not be persisted yet. */
  unfinishedInStores(): Promise<GetStoreChangesResponse> {
    return this.#masters.unary(UnderStoreAdmin.methods.GetStoreChanges, {}, null);
  }

  /** Whether the cache helps, and whether data is at risk; null when the master does not say. */
  async health(): Promise<HealthReport | null> {
    const { json } = await this.#masters.unary(UnderStoreAdmin.methods.GetHealth, {}, null);
    return JSON.parse(json) as HealthReport | null; // as the master wrote it
  }

  /** Usage and wait times by client and directory. Only administrators see other users. */
  async activity(query: ActivityQuery = {}): Promise<ActivityReport> {
    const { json } = await this.#masters.unary(ClusterActivity.methods.GetActivity, query, null);
    return JSON.parse(json) as ActivityReport; // as the master wrote it
  }

  /**
   * Lets old TTLs delete and restored mounts be changed, after a restore or a repair.
   * @returns false when nothing was suspended
   */
  async resume(): Promise<boolean> {
    return (await this.#masters.unary(UnderStoreAdmin.methods.Resume, {}, null)).wasSuspended;
  }

  /** Retries these changes, or gives them up. @returns the ids for which neither was possible */
  async settleStoreChanges(ids: readonly number[], isRetried: boolean): Promise<readonly number[]> {
    const { methods } = UnderStoreAdmin;
    const request = { ids: [...ids], isRetried };
    return (await this.#masters.unary(methods.SettleStoreChanges, request, null)).leftIds;
  }
}
