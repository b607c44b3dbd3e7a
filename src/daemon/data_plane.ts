/**
 * Starts the data plane of a daemon, and serves its metrics.
 * @module
 */
import { EXIT, messageOf } from "../base/common/errors.ts";
import { CommonKeys } from "../base/conf/common_keys.ts";
import type { Metrics } from "../base/telemetry/metrics.ts";
import { loadLibc } from "../base/world/libc.ts";
import { NODE_FEATURES } from "../base/world/node_internals.ts";
import { probeNode } from "../base/world/node_probes.ts";
import { processLimits } from "../base/world/process_limits.ts";
import { openDataPlane, useDataPlane } from "../data_plane/current_plane.ts";
import type { DataPlane } from "../data_plane/data_plane.ts";
import type { ThreadOptions } from "../data_plane/data_thread.ts";
import { allowRequestThread } from "../data_plane/request_thread.ts";
import { SCAVENGE_PERIOD_MS, Scavenger } from "../data_plane/scavenger.ts";
import { DATA_DAEMONS, sizeOf, threadCountWithin } from "../data_plane/sizing.ts";
import { allowSpareThread } from "../data_plane/spare_thread.ts";
import type { DaemonContext } from "./daemon.ts";

/** These may hash large S3 uploads, which needs a thread on any host. */
const S3_DAEMONS = ["worker", "proxy"];
/** A thread is saturated when it has worked for this share of an interval. */
const SATURATED = { share: 0.9, intervalMs: 5000 };

type PlaneEvent =
  | { readonly kind: "checksumMismatch"; readonly peer: string }
  | { readonly kind: "nodeFallback"; readonly feature: string; readonly reason: string }
  | { readonly kind: "noNativeCalls"; readonly reason: string }
  | { readonly kind: "fewerDataThreads"; readonly count: number; readonly reason: string };

export async function startDataPlane(kind: string, context: DaemonContext): Promise<void> {
  const { configuration, telemetry, scriptFolder, fatal } = context;
  const log = telemetry.listen<PlaneEvent>("data", {
    checksumMismatch: "warn",
    nodeFallback: "info",
    noNativeCalls: "info",
    fewerDataThreads: "warn",
  });
  for (const [feature, reason] of Object.entries(await probeNode(NODE_FEATURES)))
    log({ kind: "nodeFallback", feature, reason });
  const { isOnDemand, ...size } = sizeOf(kind, configuration);
  const plane = openDataPlane({ flavour: configuration.get(CommonKeys.rockpoolCore), ...size });
  useDataPlane(() => plane);
  plane.onMismatch = (peer) => log({ kind: "checksumMismatch", peer });
  const allowed = threadCountWithin(processLimits());
  if (allowed.count < size.threadCount) log({ kind: "fewerDataThreads", ...allowed });
  const options: ThreadOptions = {
    script: new URL("data_thread.js", scriptFolder),
    onFailure: (error) => fatal(EXIT.invariant, "dataThreadFailed", { error }),
    onCannotGrow: (error) =>
      log({ kind: "fewerDataThreads", count: plane.threads.length, reason: messageOf(error) }),
  };
  await plane.startThreads(options, { countMax: allowed.count, isOnDemand });
  if (kind === "master" && configuration.get(CommonKeys.dataThreads) !== 0 && allowed.count > 0)
    allowRequestThread(options);
  if (S3_DAEMONS.includes(kind) && plane.threadPool === null) allowSpareThread(options);
  await startScavenger(plane).catch((error) =>
    log({ kind: "noNativeCalls", reason: messageOf(error) }),
  );
  if (!DATA_DAEMONS.includes(kind)) return;
  serveMetrics(plane, telemetry.metrics);
  let earlier = busySecondsOf(plane);
  setInterval(() => {
    const now = busySecondsOf(plane);
    plane.saturatedThreads = saturatedThreads(earlier, now);
    earlier = now;
  }, SATURATED.intervalMs).unref();
}

async function startScavenger({ arena }: DataPlane): Promise<void> {
  const scavenger = new Scavenger(arena, await loadLibc());
  setInterval(() => void scavenger.step(), SCAVENGE_PERIOD_MS).unref();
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
