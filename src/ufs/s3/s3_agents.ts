/**
 * Connections to an S3 store: limits their number, and the time to open one. The SDK's own time
 * limit also counts the wait for a free connection, so calls would fail just because others are
 * busy.
 * @module
 */
import { Agent as HttpAgent } from "node:http";
import { Agent as HttpsAgent } from "node:https";
import { isIP, type OnReadOpts, Socket } from "node:net";
import type { Duplex } from "node:stream";
import type { SecureContext } from "node:tls";
import { type HttpProxy, ProxyRouter, proxyOfEnvironment } from "../http_proxy.ts";

const CONNECT_MAX_MS = 5000;

function bounded<T extends Duplex | null | undefined>(stream: T): T {
  if (!(stream instanceof Socket) || !stream.connecting) return stream;
  const timer = setTimeout(() => {
    const error = new Error(`no connection within ${CONNECT_MAX_MS} ms`);
    stream.destroy(Object.assign(error, { code: "ETIMEDOUT" }));
  }, CONNECT_MAX_MS);
  const stop = () => clearTimeout(timer);
  stream.once("connect", stop).once("close", stop);
  return stream;
}

class PlainAgent extends HttpAgent {
  override createConnection(...parameters: Parameters<HttpAgent["createConnection"]>) {
    return bounded(super.createConnection(...parameters));
  }
}

class SecureAgent extends HttpsAgent {
  override createConnection(...parameters: Parameters<HttpsAgent["createConnection"]>) {
    return bounded(super.createConnection(...parameters));
  }
}

/** Opens connections as an agent does, but outside its pool. Null when it may use a proxy. */
export function directConnector(agent: HttpAgent, host: string, port: number | undefined) {
  if (!(agent instanceof PlainAgent || agent instanceof SecureAgent)) return null;
  const place =
    agent instanceof SecureAgent
      ? { ...agent.options, host, port: port ?? 443, servername: isIP(host) === 0 ? host : "" }
      : { host, port: port ?? 80 };
  return (onread: OnReadOpts) => {
    const options = { ...place, noDelay: true, onread };
    return agent.createConnection(options) as Socket; // both agents make one at once
  };
}

type Route = {
  /** Left out: that of the environment, if any. */
  readonly proxy?: HttpProxy | undefined;
  /** Left out: the CAs that Node trusts. */
  readonly secureContext?: SecureContext | undefined;
};

export function s3Agents(maxSockets: number, { proxy, secureContext }: Route = {}) {
  const options = { keepAlive: true, maxSockets, ...(secureContext && { secureContext }) };
  const routed = (scheme: "http" | "https", direct: HttpAgent): HttpAgent => {
    const chosen = proxy ?? proxyOfEnvironment(scheme, process.env);
    return chosen === null ? direct : new ProxyRouter(scheme, chosen, direct, options);
  };
  return {
    httpAgent: routed("http", new PlainAgent(options)),
    httpsAgent: routed("https", new SecureAgent(options)),
  };
}
