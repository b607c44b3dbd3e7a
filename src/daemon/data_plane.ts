/**
 * Sizes the data plane of a daemon by its host, and starts it.
 * @module
 */
import { availableParallelism, totalmem } from "node:os";
import { EXIT } from "../base/common/errors.ts";
import { CommonKeys } from "../base/conf/common_keys.ts";
import type { Configuration } from "../base/conf/configuration.ts";
import { WorkerKeys } from "../base/conf/worker_keys.ts";
import type { Metrics } from "../base/telemetry/metrics.ts";
import { cpuQuota } from "../base/world/cpu_quota.ts";
import { CLIENT_BUDGET_BYTES, openDataPlane, useDataPlane } from "../data_plane/current_plane.ts";
import type { DataPlane } from "../data_plane/data_plane.ts";
import type { DaemonContext } from "./daemon.ts";

const MiB = 1024 * 1024;
/** The other daemons move few bytes. */
const DATA_DAEMONS = ["worker", "proxy", "fuse"];
const THREADS_MAX = 16;
/** Each thread needs a heap, and buffers for its connections. */
const MEMORY_PER_THREAD_BYTES = 512 * MiB;
const BUFFERS_PER_THREAD_BYTES = 64 * MiB;
/** A worker's fetches grow with its threads, up to a share of the host's memory. */
const FETCHES = { bytesPerThread: 128 * MiB, bytesMax: 1024 * MiB, hostShare: 1 / 8 };
/** For a worker's chunks in transit and its uploads, beside its fetches. */
const WORKER_BUFFERS_BYTES = 512 * MiB;

/** A thread is saturated when it has worked for this share of an interval. */
const SATURATED = { share: 0.9, intervalMs: 5000 };

export type Host = { readonly cores: number; readonly memoryBytes: number };

/** One thread for every two cores. A single one would only add hops, so small hosts get none. */
export function defaultThreadCount({ cores, memoryBytes }: Host): number {
  const count = Math.floor(Math.min(cores / 2, memoryBytes / MEMORY_PER_THREAD_BYTES, THREADS_MAX));
  return count < 2 ? 0 : count;
}

/** Within the limits of its container. */
function thisHost(): Host {
  return {
    cores: Math.min(availableParallelism(), cpuQuota()),
    memoryBytes: Math.min(totalmem(), process.constrainedMemory() || Infinity),
  };
}

function threadCountOf(kind: string, configuration: Configuration, host = thisHost()): number {
  if (!DATA_DAEMONS.includes(kind)) return 0;
  const readerCount = kind === "worker" ? configuration.get(WorkerKeys.readerProcesses) : null;
  return configuration.get(CommonKeys.dataThreads) ?? readerCount ?? defaultThreadCount(host);
}

/** A worker's budget for ranges on their way. Its read-ahead must fill the host's link. */
export function fetchMemoryOf(configuration: Configuration, host = thisHost()): number {
  const bytes = configuration.get(WorkerKeys.fetchMemory);
  if (configuration.isSet(WorkerKeys.fetchMemory)) return bytes;
  const { bytesPerThread, bytesMax, hostShare } = FETCHES;
  const wantedBytes = bytesPerThread * threadCountOf("worker", configuration, host);
  const poolBytes = configuration.get(CommonKeys.bufferMemory) ?? Infinity;
  const limitBytes = Math.min(bytesMax, hostShare * host.memoryBytes, poolBytes / 2);
  return Math.max(bytes, Math.floor(Math.min(wantedBytes, limitBytes)));
}

export async function startDataPlane(kind: string, context: DaemonContext): Promise<void> {
  const { configuration, telemetry, scriptFolder, fatal } = context;
  const threadCount = threadCountOf(kind, configuration);
  const ownBytes =
    kind === "worker" ? fetchMemoryOf(configuration) + WORKER_BUFFERS_BYTES : CLIENT_BUDGET_BYTES;
  const budgetBytes =
    configuration.get(CommonKeys.bufferMemory) ?? ownBytes + threadCount * BUFFERS_PER_THREAD_BYTES;
  const flavour = configuration.get(CommonKeys.rockpoolCore);
  const plane = openDataPlane({ flavour, budgetBytes, threadCount });
  useDataPlane(() => plane);
  const log = telemetry.listen<{ kind: "checksumMismatch"; peer: string }>("data", {
    checksumMismatch: "warn",
  });
  plane.onMismatch = (peer) => log({ kind: "checksumMismatch", peer });
  await plane.startThreads({
    script: new URL("data_thread.js", scriptFolder),
    onFailure: (error) => fatal(EXIT.invariant, "dataThreadFailed", { error }),
  });
  if (!DATA_DAEMONS.includes(kind)) return;
  serveMetrics(plane, telemetry.metrics);
  let earlier = busySecondsOf(plane);
  setInterval(() => {
    const now = busySecondsOf(plane);
    plane.saturatedThreads = saturatedThreads(earlier, now);
    earlier = now;
  }, SATURATED.intervalMs).unref();
}

/** By the name of each thread. */
type BusySeconds = ReadonlyMap<string, number>;

function busySecondsOf({ threads }: DataPlane): BusySeconds {
  return new Map([
    ["main", performance.eventLoopUtilization().active / 1000],
    ...threads.map((one, at) => [`data${at + 1}`, one.utilization.active / 1000] as const),
  ]);
}

/** @param now an interval after `earlier` */
export function saturatedThreads(earlier: BusySeconds, now: BusySeconds): string[] {
  const secondsMin = (SATURATED.share * SATURATED.intervalMs) / 1000;
  return [...now]
    .filter(([name, seconds]) => seconds - (earlier.get(name) ?? 0) >= secondsMin)
    .map(([name]) => name);
}

function serveMetrics(plane: DataPlane, metrics: Metrics): void {
  const { mismatches, pool } = plane;
  metrics.serveFamily({
    name: "Rockpool.ChecksumMismatches",
    help: "Chunks that were damaged in transit, by the host that has sent them",
    kind: "counter",
    label: "peer",
    read: () => [...mismatches],
  });
  metrics.serve({
    name: "Rockpool.BufferBytes",
    help: "Bytes of the buffer pool that are in use",
    kind: "gauge",
    read: () => pool.capacityBytes - pool.freeBytes,
  });
  metrics.serveFamily({
    name: "Rockpool.ThreadBusySeconds",
    help: "Time for which the main thread and each data thread have worked",
    kind: "counter",
    label: "thread",
    read: () => [...busySecondsOf(plane)],
  });
}
