/**
 * Connections to an S3 store: limits their number, and the time to open one. The SDK's own time
 * limit also counts the wait for a free connection, so calls would fail just because others are
 * busy.
 * @module
 */
import type { Agent as HttpAgent } from "node:http";
import { isIP, type OnReadOpts } from "node:net";
import type { SecureContext } from "node:tls";
import { PlainAgent, SecureAgent } from "../http_agents.ts";
import { type HttpProxy, ProxyRouter, proxyOfEnvironment } from "../http_proxy.ts";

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
