/**
 * Sizes the data plane of a daemon by its host and its settings.
 * @module
 */
import { availableParallelism, totalmem } from "node:os";
import { CommonKeys } from "../base/conf/common_keys.ts";
import type { Configuration } from "../base/conf/configuration.ts";
import { EdgeKeys } from "../base/conf/edge_keys.ts";
import { UfsKeys } from "../base/conf/ufs_keys.ts";
import { WorkerKeys } from "../base/conf/worker_keys.ts";
import { cpuQuota } from "../base/world/cpu_quota.ts";
import type { ProcessLimits } from "../base/world/process_limits.ts";
import { CLIENT_BUDGET_BYTES, dataPlane } from "./current_plane.ts";
import { shareOf } from "./memory_shares.ts";

const MiB = 1024 * 1024;
/** The other daemons move few bytes. */
export const DATA_DAEMONS = ["worker", "proxy", "fuse"];
const THREADS_MAX = 16;
/** The default budget grows with the threads, since they move more bytes at a time. */
const BUDGETS = {
  server: { baseBytes: 640 * MiB, threadBytes: 160 * MiB },
  client: { baseBytes: CLIENT_BUDGET_BYTES, threadBytes: 32 * MiB },
};
/** The default budget leaves the rest of the host, or of its container, to heaps and the kernel. */
const HOST_SHARE_MAX = 1 / 2;
/** Each thread needs a heap, and buffers for its connections. */
const PER_THREAD = {
  hostBytes: 512 * MiB,
  budgetBytes: 32 * MiB,
  addressBytes: 256 * MiB,
  descriptorCount: 32,
};
/** A process without threads needs this much of each limit. */
const RESERVED = { addressBytes: 2048 * MiB, descriptorCount: 192 };
/** A worker's shortest ranges must fit. */
const SHARE_BYTES_MIN = 4 * MiB;

/** The properties that replace a share. */
const SHARE_KEYS = {
  fetch: WorkerKeys.fetchMemory,
  upload: UfsKeys.uploadMemory,
  edge: EdgeKeys.edgeMemoryMax,
};

export type Host = { readonly cores: number; readonly memoryBytes: number };
export type PlaneSize = {
  readonly threadCount: number;
  /**
   * A number of threads that is set starts at once. So do a worker's: a connection that waits for
   * its thread can run into the client's dial timeout, and the worker then counts as silent.
   */
  readonly isOnDemand: boolean;
  readonly budgetBytes: number;
};

/** Within the limits of its container. */
export function thisHost(): Host {
  return {
    cores: Math.min(availableParallelism(), cpuQuota()),
    memoryBytes: Math.min(totalmem(), process.constrainedMemory() || Infinity),
  };
}

/** A single thread would only add hops. */
const worthwhile = (count: number) => (count < 2 ? 0 : Math.floor(count));

/** One thread for every two cores. */
export function defaultThreadCount({ cores, memoryBytes }: Host, budgetBytes = Infinity): number {
  const byMemory = Math.min(
    memoryBytes / PER_THREAD.hostBytes,
    budgetBytes / PER_THREAD.budgetBytes,
  );
  return worthwhile(Math.min(cores / 2, byMemory, THREADS_MAX));
}

/** The most threads that the limits of a process allow. V8 aborts if it runs out of addresses. */
export function threadCountWithin(limits: ProcessLimits): { count: number; reason: string } {
  const countBy = (name: keyof ProcessLimits) => (limits[name] - RESERVED[name]) / PER_THREAD[name];
  const [byAddresses, byDescriptors] = [countBy("addressBytes"), countBy("descriptorCount")];
  const limit =
    byAddresses < byDescriptors ? "address space (ulimit -v)" : "open files (ulimit -n)";
  const count = worthwhile(Math.min(byAddresses, byDescriptors));
  return { count, reason: `The limit of ${limit} allows no more` };
}

function defaultBudgetOf(kind: string, threadCount: number, host: Host): number {
  const { baseBytes, threadBytes } =
    BUDGETS[["master", "worker"].includes(kind) ? "server" : "client"];
  return Math.min(baseBytes + threadCount * threadBytes, HOST_SHARE_MAX * host.memoryBytes);
}

export function sizeOf(kind: string, configuration: Configuration, host = thisHost()): PlaneSize {
  const givenBytes = configuration.get(CommonKeys.bufferMemory);
  const givenCount = configuration.get(CommonKeys.dataThreads);
  const threadCount = DATA_DAEMONS.includes(kind)
    ? (givenCount ?? defaultThreadCount(host, givenBytes ?? Infinity))
    : 0;
  const bytes = defaultBudgetOf(kind, threadCount, host);
  const hasOwnFetches = kind === "worker" && configuration.isSet(SHARE_KEYS.fetch);
  const addedBytes = hasOwnFetches
    ? Math.max(0, configuration.get(SHARE_KEYS.fetch) - shareOf("fetch", bytes))
    : 0;
  return {
    threadCount,
    isOnDemand: givenCount === null && kind !== "worker",
    budgetBytes: givenBytes ?? bytes + addedBytes,
  };
}

/** A share of this process's budget, unless its own property is set. */
export function memoryFor(
  use: keyof typeof SHARE_KEYS,
  configuration: Configuration,
  host = thisHost(),
): number {
  const key = SHARE_KEYS[use];
  if (configuration.isSet(key)) return configuration.get(key);
  // Less memory only slows the other uses down, but the edge would refuse visitors.
  const bytesMin = use === "edge" ? shareOf(use, defaultBudgetOf("master", 0, host)) : 0;
  return Math.max(SHARE_BYTES_MIN, bytesMin, dataPlane().pool.shareOf(use));
}
