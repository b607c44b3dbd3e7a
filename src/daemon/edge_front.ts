/**
 * Builds the parts for edge clients that masters and workers both have: the memory budget, the
 * reader, the HTTP routes, and the link to the leader.
 * @module
 */
import { EdgeKeys } from "../base/conf/edge_keys.ts";
import { dataPlane } from "../data_plane/current_plane.ts";
import { memoryFor } from "../data_plane/sizing.ts";
import { ClusterReader, type LocalBlocks } from "../front_ends/edge/cluster_reader.ts";
import { ForwardedCalls } from "../front_ends/edge/forwarded_calls.ts";
import type { Crc } from "../front_ends/edge/frame.ts";
import type { GatewayOptions } from "../front_ends/edge/gateway.ts";
import { edgeRoutes } from "../front_ends/edge/http_routes.ts";
import { LeaderLink, type LinkOptions } from "../front_ends/edge/leader_link.ts";
import { MemoryBudget } from "../front_ends/edge/memory_budget.ts";
import type { EdgeCounters, EdgeGatewayEvent } from "../front_ends/edge/ports.ts";
import { edgeRefusal } from "../front_ends/edge/refusal.ts";
import type { CallTarget } from "../front_ends/edge/single_calls.ts";
import type { WebHandler } from "../front_ends/web/server.ts";
import { type DaemonContext, forwardingEncryption } from "./daemon.ts";
import { LazyClient } from "./process_web.ts";

/** Another worker must take over before the edge client gives up. */
export const EDGE_CLIENT = { timeouts: { workerSilenceMs: 5000 } };

const crc: Crc = (bytes, seed) => dataPlane().kernel.crc32c(bytes, seed);

export type FrontOptions = Pick<LinkOptions, "leader" | "onDoubt"> & {
  /** Names by which clients reach this process. */
  readonly hosts: () => readonly string[];
  readonly local?: LocalBlocks;
};

export class EdgeFront {
  readonly shared: Pick<GatewayOptions, "memory" | "kernels" | "refusalOf" | "onEvent">;
  readonly link: LeaderLink;
  readonly forwarded: ForwardedCalls;
  readonly client: LazyClient;
  readonly reader: ClusterReader;
  readonly #allowsAllOrigins: boolean;

  constructor(context: DaemonContext, options: FrontOptions) {
    const { configuration, telemetry, world } = context;
    const origins = configuration.get(EdgeKeys.edgeAllowedOrigins);
    const memory = new MemoryBudget(memoryFor("edge", configuration), {
      timeoutMs: Math.max(0, configuration.get(EdgeKeys.edgeAdmissionTimeout)),
      world,
    });
    const tls = () => forwardingEncryption(context);
    this.#allowsAllOrigins = origins.includes("*");
    this.shared = {
      memory,
      kernels: { crc32c: crc },
      refusalOf: (headers) => edgeRefusal(headers, origins, options.hosts),
      onEvent: telemetry.listen<EdgeGatewayEvent>("edge", {
        edgeConnected: "debug",
        edgeDisconnected: "debug",
        edgeRefused: "warn",
        edgeFailed: "error",
      }),
    };
    this.link = new LeaderLink({ ...options, tls, crc });
    this.client = new LazyClient(configuration, undefined, EDGE_CLIENT);
    const client = () => this.client.get();
    this.reader = new ClusterReader({ client, local: options.local, clock: world.clock });
    this.forwarded = new ForwardedCalls({ leader: this.link, memory, reader: this.reader });
  }

  routes(counters: EdgeCounters, target: () => CallTarget): WebHandler {
    const allowsAllOrigins = this.#allowsAllOrigins;
    return edgeRoutes({ ...this.shared, crc, counters, target, allowsAllOrigins });
  }

  close(): Promise<void> {
    this.link.close();
    return this.client.close();
  }
}
