/**
 * What masters and workers share for edge clients: the checks of hosts and origins, the memory
 * budget, the HTTP routes, and the link to the leader.
 * @module
 */
import type { IncomingHttpHeaders } from "node:http";
import { RockpoolError } from "../common/errors.ts";
import { CommonKeys } from "../conf/common_keys.ts";
import { EdgeKeys } from "../conf/edge_keys.ts";
import { parseHostPort } from "../conf/key_spec.ts";
import { dialTls } from "../conf/security_keys.ts";
import { BlockFetcher } from "../edge/block_fetch.ts";
import { type BlockSource, ForwardedCalls } from "../edge/forwarded_calls.ts";
import type { Crc } from "../edge/frame.ts";
import type { GatewayOptions } from "../edge/gateway.ts";
import { edgeRoutes } from "../edge/http_routes.ts";
import { LeaderLink, type LinkOptions } from "../edge/leader_link.ts";
import { MemoryBudget } from "../edge/memory_budget.ts";
import type { EdgeCounters, EdgeGatewayEvent } from "../edge/ports.ts";
import type { CallTarget } from "../edge/single_calls.ts";
import { CrcJoiner } from "../kernels/crc_combine.ts";
import { openKernels } from "../kernels/load.ts";
import { hostOf, originHost } from "../web/guard.ts";
import type { WebHandler } from "../web/server.ts";
import type { DaemonContext } from "./daemon.ts";

/** Minimal size, since the gateway stores nothing in the kernel's memory. */
const ARENA_BYTES = 64 * 1024;

/**
 * Why a request is refused: browsers send the origin of the page, which must be allowed; other
 * clients send none.
 */
export function edgeRefusal(
  headers: IncomingHttpHeaders,
  origins: readonly string[],
  allowedHosts: () => readonly string[],
): string | null {
  const here = hostOf(headers.host, { allowedHosts });
  if ("refusal" in here) return here.refusal;
  const { origin } = headers;
  if (origin === undefined || origins.includes("*") || origins.includes(origin)) return null;
  if (originHost(origin) === here.host) return null;
  return `Pages of ${origin} may not connect: add it to ${EdgeKeys.edgeAllowedOrigins.key}`;
}

export type FrontOptions = Pick<LinkOptions, "leader" | "onDoubt"> & {
  /** Names by which clients reach this process. */
  readonly hosts: () => readonly string[];
  /** Lets a worker read its own blocks. @param remote reads those of others */
  readonly blocks?: (remote: BlockSource) => BlockSource;
};

export class EdgeFront {
  readonly shared: Pick<GatewayOptions, "memory" | "kernels" | "refusalOf" | "onEvent">;
  readonly link: LeaderLink;
  readonly forwarded: ForwardedCalls;
  readonly #fetcher: BlockFetcher;
  readonly #crc: Crc;

  constructor({ configuration, telemetry }: DaemonContext, options: FrontOptions) {
    const flavour = configuration.get(CommonKeys.rockpoolCore);
    const kernels = openKernels({ flavour, arenaBytes: ARENA_BYTES });
    const origins = configuration.get(EdgeKeys.edgeAllowedOrigins);
    const memory = new MemoryBudget(configuration.get(EdgeKeys.edgeMemoryMax));
    const tls = dialTls(configuration);
    this.shared = {
      ...{ memory, kernels },
      refusalOf: (headers) => edgeRefusal(headers, origins, options.hosts),
      onEvent: telemetry.listen<EdgeGatewayEvent>("edge", {
        edgeConnected: "debug",
        edgeDisconnected: "debug",
        edgeRefused: "warn",
        edgeFailed: "error",
      }),
    };
    this.#crc = (bytes, seed) => kernels.crc32c(bytes, seed);
    this.#fetcher = new BlockFetcher(tls);
    this.link = new LeaderLink({ ...options, tls, crc: this.#crc });
    const remote: BlockSource = (url, ...range) => {
      const place = parseHostPort(`${url.hostname}:${url.port || (tls === undefined ? 80 : 443)}`);
      if (place === null) throw new RockpoolError("UNAVAILABLE", `${url.host} is no address`);
      return this.#fetcher.read({ ...place, path: url.pathname + url.search }, ...range);
    };
    const blocks = options.blocks?.(remote) ?? remote;
    this.forwarded = new ForwardedCalls({ leader: this.link, memory, blocks });
  }

  routes(counters: EdgeCounters, target: () => CallTarget): WebHandler {
    const joiner = new CrcJoiner();
    return edgeRoutes({ ...this.shared, crc: this.#crc, joiner, counters, target });
  }

  close(): void {
    this.link.close();
    this.#fetcher.close();
  }
}
