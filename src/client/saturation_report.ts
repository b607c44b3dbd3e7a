/**
 * Tells the leader which threads limit this process, for `top`. A client does so while it moves
 * blocks, so the report has the name of a client that suffers from them.
 * @module
 */

import { SATURATED_THREADS } from "../base/telemetry/activity_report.ts";
import { MetricType } from "../network/proto/gen/common.ts";
import { MetricsMasterClientService } from "../network/proto/gen/metric_master.ts";
import type { MasterPort } from "./ports.ts";

export class SaturationReport {
  readonly #masters: MasterPort;
  #reported: readonly string[] | null = null;

  constructor(masters: MasterPort) {
    this.#masters = masters;
  }

  /** @param threads `DataPlane.saturatedThreads`. Each sample is sent once, and may get lost */
  send(threads: readonly string[]): void {
    if (threads.length === 0 || threads === this.#reported) return;
    this.#reported = threads;
    const tags = new Map([["threads", threads.join(" ")]]);
    const metrics = [{ name: SATURATED_THREADS, metricType: MetricType.GAUGE, tags }];
    const { MetricsHeartbeat } = MetricsMasterClientService.methods;
    this.#masters
      .unary(MetricsHeartbeat, { options: { clientMetrics: [{ metrics }] } }, null)
      .catch(() => undefined);
  }
}
