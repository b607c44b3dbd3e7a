/**
 * Connections to an S3 store: limits their number, and the time to open one. The SDK's own time
 * limit also counts the wait for a free connection, so calls would fail just because others are
 * busy.
 * @module
 */
import type { Agent as HttpAgent } from "node:http";
import type { AgentOptions, RequestOptions } from "node:https";
import { isIP, type OnReadOpts, type Socket } from "node:net";
import { dataPlane } from "../../data_plane/current_plane.ts";
import { PlainAgent, SecureAgent, targetOf } from "../http_agents.ts";
import { type BulkConnection, SocketConnection } from "../http_connection.ts";
import { type HttpProxy, ProxyRouter, proxyOfEnvironment } from "../http_proxy.ts";
import { connectOnThread, type StoreAddress, trusting } from "../store_sockets.ts";
import { ThreadConnection } from "../thread_connection.ts";

/** How to connect as an agent does, but outside its pool. Null when it uses a proxy. */
export function directConnectors(given: HttpAgent, host: string, port: number) {
  const agent = given instanceof ProxyRouter ? given.bypassFor(host, port) : given;
  if (!(agent instanceof ThreadedPlainAgent || agent instanceof ThreadedSecureAgent)) return null;
  const place =
    agent instanceof ThreadedSecureAgent
      ? { ...agent.options, host, port, servername: isIP(host) === 0 ? host : "" }
      : { host, port };
  const address = agent.addressOf(place);
  const connect = (onread: OnReadOpts) => {
    const options = { ...place, noDelay: true, onread };
    return agent.createConnection(options);
  };
  const bulk = (): BulkConnection => {
    const slot = dataPlane().threadPool?.forConnection();
    return slot ? new ThreadConnection(slot, address) : new SocketConnection(connect);
  };
  return { address, connectionsMax: agent.maxSockets, bulk };
}

type Route = {
  /** Left out: that of the environment, if any. */
  readonly proxy?: HttpProxy | undefined;
  /** Trusted besides those of Node. */
  readonly extraCas?: readonly string[];
};

class ThreadedPlainAgent extends PlainAgent {
  addressOf(options: RequestOptions): StoreAddress {
    return { ...targetOf(options), tls: null };
  }

  override createConnection(options: RequestOptions): Socket {
    return connectOnThread(this.addressOf(options)) ?? super.createConnection(options);
  }
}

class ThreadedSecureAgent extends SecureAgent {
  readonly #extraCas: readonly string[];

  constructor(options: AgentOptions, extraCas: readonly string[]) {
    super(options);
    this.#extraCas = extraCas;
  }

  addressOf(options: RequestOptions): StoreAddress {
    const tls = { servername: options.servername ?? "", extraCas: this.#extraCas };
    return { ...targetOf(options), tls };
  }

  override createConnection(options: RequestOptions): Socket {
    return connectOnThread(this.addressOf(options)) ?? super.createConnection(options);
  }
}

export function s3Agents(maxSockets: number, { proxy, extraCas = [] }: Route = {}) {
  const options = { keepAlive: true, maxSockets, ...trusting(extraCas) };
  const routed = (scheme: "http" | "https", direct: HttpAgent): HttpAgent => {
    const chosen = proxy ?? proxyOfEnvironment(scheme, process.env);
    return chosen === null ? direct : new ProxyRouter(scheme, chosen, direct, options);
  };
  return {
    httpAgent: routed("http", new ThreadedPlainAgent(options)),
    httpsAgent: routed("https", new ThreadedSecureAgent(options, extraCas)),
  };
}
