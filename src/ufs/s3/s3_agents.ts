/**
 * Connections to an S3 store: limits their number, and the time to open one. The SDK's own time
 * limit also counts the wait for a free connection, so calls would fail just because others are
 * busy.
 * @module
 */
import type { Agent as HttpAgent } from "node:http";
import type { AgentOptions, RequestOptions } from "node:https";
import { isIP, type OnReadOpts, type Socket } from "node:net";
import { PlainAgent, SecureAgent, targetOf } from "../http_agents.ts";
import { type HttpProxy, ProxyRouter, proxyOfEnvironment } from "../http_proxy.ts";
import { connectOnThread, trusting } from "../store_sockets.ts";

/** Opens connections as an agent does, but outside its pool. Null when it may use a proxy. */
export function directConnector(agent: HttpAgent, host: string, port: number | undefined) {
  if (!(agent instanceof PlainAgent || agent instanceof SecureAgent)) return null;
  const place =
    agent instanceof SecureAgent
      ? { ...agent.options, host, port: port ?? 443, servername: isIP(host) === 0 ? host : "" }
      : { host, port: port ?? 80 };
  return (onread: OnReadOpts) => {
    const options = { ...place, noDelay: true, onread };
    return agent.createConnection(options);
  };
}

type Route = {
  /** Left out: that of the environment, if any. */
  readonly proxy?: HttpProxy | undefined;
  /** Trusted besides those of Node. */
  readonly extraCas?: readonly string[];
};

type Dialed = RequestOptions & { readonly onread?: OnReadOpts };

class ThreadedPlainAgent extends PlainAgent {
  override createConnection(options: Dialed): Socket {
    const address = { ...targetOf(options), tls: null };
    return connectOnThread(address, options.onread) ?? super.createConnection(options);
  }
}

class ThreadedSecureAgent extends SecureAgent {
  readonly #extraCas: readonly string[];

  constructor(options: AgentOptions, extraCas: readonly string[]) {
    super(options);
    this.#extraCas = extraCas;
  }

  override createConnection(options: Dialed): Socket {
    const tls = { servername: options.servername ?? "", extraCas: this.#extraCas };
    const address = { ...targetOf(options), tls };
    return connectOnThread(address, options.onread) ?? super.createConnection(options);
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
