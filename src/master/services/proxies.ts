/**
 * Alluxio's S3 proxies, which tell the leader every 10 s that they are alive. Kept in memory: after
 * a change of the leader they are known again as soon as they have spoken.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import {
  MetaMasterProxyService,
  type ProxyHeartbeatPOptions,
  type ProxyStatusInit,
} from "../../network/proto/gen/meta_master.ts";
import type { ServiceTable } from "../../network/rpc/service.ts";
import { leaderUnary, type MasterServicePorts } from "./ports.ts";

/**
 * Alluxio's defaults of alluxio.master.proxy.timeout and
 * alluxio.master.lost.proxy.deletion.timeout.
 */
const LOST_MS = 5 * 60_000;
const FORGOTTEN_MS = LOST_MS + 30 * 60_000;
/** Beyond it the one that was silent for longest goes. */
const PROXIES_MAX = 1000;

type Proxy = { readonly said: ProxyHeartbeatPOptions; readonly heardMs: number };

export class Proxies {
  readonly #nowMs: () => number;
  /** In the order in which they were heard last. */
  readonly #proxies = new Map<string, Proxy>();

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  heard(said: ProxyHeartbeatPOptions): void {
    const { host, rpcPort } = said.proxyAddress ?? {};
    if (host === undefined || host === "")
      throw new RockpoolError("INVALID_ARGUMENT", "A proxy says where it is");
    const key = `${host}:${rpcPort ?? 0}`;
    this.#proxies.delete(key);
    this.#proxies.set(key, { said, heardMs: this.#nowMs() });
    const [oldest] = this.#proxies.keys();
    if (this.#proxies.size > PROXIES_MAX && oldest !== undefined) this.#proxies.delete(oldest);
  }

  list(): readonly ProxyStatusInit[] {
    const nowMs = this.#nowMs();
    for (const [key, { heardMs }] of this.#proxies)
      if (nowMs - heardMs >= FORGOTTEN_MS) this.#proxies.delete(key);
    return [...this.#proxies.values()].map(({ said, heardMs }) => ({
      address: said.proxyAddress,
      state: nowMs - heardMs >= LOST_MS ? "LOST" : "ACTIVE",
      startTime: said.startTime,
      lastHeartbeatTime: heardMs,
      version: said.version,
    }));
  }
}

export function metaProxyService(ports: MasterServicePorts, proxies: Proxies): ServiceTable {
  const { methods, name } = MetaMasterProxyService;
  return {
    name,
    isAuthenticated: true,
    methods: [
      leaderUnary(ports, methods.ProxyHeartbeat, ({ options }) => {
        proxies.heard(options ?? {});
        return {};
      }),
    ],
  };
}
