/**
 * How late the event loop is, under prom-client's names for these metrics.
 *
 * Its own version wakes an idle process a hundred times a second, and counts the time between two
 * samples as delay.
 * @module
 */
import { type Histogram, monitorEventLoopDelay } from "node:perf_hooks";
import { Gauge, type Registry } from "prom-client";

/** Few wakes, and enough samples for the percentiles of a scrape. */
const INTERVAL_MS = 100;
/** The longest interval of a timer; for prom-client's own histogram, which is not needed. */
export const NEVER_MS = 2 ** 31 - 1;

/** By the last part of the name. The histogram holds the time between two samples, in ns. */
const READINGS: Readonly<Record<string, (times: Histogram) => number>> = {
  "": ({ mean }) => delayS(mean),
  _min: ({ min }) => delayS(min),
  _max: ({ max }) => delayS(max),
  _mean: ({ mean }) => delayS(mean),
  _stddev: ({ stddev }) => stddev / 1e9,
  _p50: (times) => delayS(times.percentile(50)),
  _p90: (times) => delayS(times.percentile(90)),
  _p99: (times) => delayS(times.percentile(99)),
};

function delayS(betweenNs: number): number {
  return Math.max(0, betweenNs / 1e9 - INTERVAL_MS / 1000);
}

/** Replaces prom-client's metrics of the event loop. Each scrape shows the time since the last. */
export function serveEventLoopLag(registry: Registry): void {
  const times = monitorEventLoopDelay({ resolution: INTERVAL_MS });
  times.enable();
  const gauges: { readonly gauge: Gauge; readonly read: (typeof READINGS)[string] }[] = [];
  // Called for the first gauge of a scrape, before the others are written.
  const collect = () => {
    for (const { gauge, read } of gauges) gauge.set(times.count === 0 ? 0 : read(times));
    times.reset();
  };
  for (const [part, read] of Object.entries(READINGS)) {
    const name = `nodejs_eventloop_lag${part}_seconds`;
    registry.removeSingleMetric(name);
    const help = "Delay of the event loop since the last scrape";
    const isFirst = gauges.length === 0;
    const gauge = new Gauge({ name, help, registers: [registry], ...(isFirst ? { collect } : {}) });
    gauges.push({ gauge, read });
  }
}
