/**
 * Metrics of a worker's traffic for the masters, which sum them up by these names. They count since
 * the worker's start.
 * @module
 */
import { type MetricInit, MetricType } from "../../network/proto/gen/common.ts";
import type { WorkerCounters } from "../api/worker_api.ts";

export function workerMetrics(
  source: string,
  counters: Readonly<WorkerCounters>,
): readonly MetricInit[] {
  const counts: readonly (readonly [string, number])[] = [
    ["BytesReadCache", counters.bytesReadLocal],
    ["BytesReadLocal", counters.bytesReadShortCircuit],
    ["ReadsCached", counters.readsCached],
    ["ReadsMissed", counters.readsMissed],
    ["BytesReadRemote", counters.bytesSent],
    ["BytesReadUfsAll", counters.bytesReadUfs],
    ["BytesWrittenLocal", counters.bytesWrittenLocal],
    ["BytesWrittenRemote", counters.bytesWritten],
    ["BytesWrittenUfsAll", counters.bytesWrittenUfs + counters.bytesPersisted],
  ];
  const gauges: readonly (readonly [string, number])[] = [
    ["ActiveRpcReadCount", counters.readsActive],
    ["ActiveRpcWriteCount", counters.writesActive],
  ];
  const metric = (metricType: MetricType) => (entry: readonly [string, number]) => ({
    instance: "Worker",
    source,
    name: entry[0],
    value: entry[1],
    metricType,
  });
  return [...counts.map(metric(MetricType.COUNTER)), ...gauges.map(metric(MetricType.GAUGE))];
}

/**
 * Sets the counters to zero, except those of reads and writes that run now. The masters keep their
 * sums, and add to them.
 */
export function clearCounters(counters: WorkerCounters): void {
  for (const name of Object.keys(counters) as (keyof WorkerCounters)[]) // keys of a plain record
    if (!name.endsWith("Active")) counters[name] = 0;
}
