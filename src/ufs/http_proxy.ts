/**
 * Sends requests for stores through an HTTP proxy.
 * @module
 */
import type { ClientRequest, Agent as HttpAgent } from "node:http";
import type { AgentOptions } from "node:https";
import { BlockList, isIP, Socket } from "node:net";
import { Agent, type AgentConnectOpts } from "agent-base";
import { HttpProxyAgent } from "http-proxy-agent";
import { HttpsProxyAgent } from "https-proxy-agent";
import { codeOf, messageOf } from "../base/common/errors.ts";
import type { Variables } from "../base/conf/environment.ts";
import { isLoopbackAddress } from "../base/world/addresses.ts";
import { PROXY_REFUSED } from "./store_error.ts";

export type HttpProxy = {
  readonly address: string;
  /** The variable or property that names it. */
  readonly source: string;
  readonly isBypassed: (host: string, port: number) => boolean;
};

/** For the connection to the proxy, and for its own to the store. */
const CONNECT_MAX_MS = 10_000;

/** Errors leave out the address, which may hold a password. */
function urlOf({ address }: HttpProxy): URL {
  const url = address.includes("://") ? address : `http://${address}`;
  if (/^https?:/i.test(url) && URL.canParse(url)) return new URL(url);
  throw new Error("write it as http://HOST:PORT");
}

/** @param range such as 10.0.0.0/8; any other text has no addresses */
function isInRange(host: string, range: string): boolean {
  const [, network = "", bits] = /^(.+)\/(\d+)$/.exec(range) ?? [];
  const version = isIP(host);
  if (version === 0 || version !== isIP(network) || Number(bits) > (version === 4 ? 32 : 128))
    return false;
  const family = version === 4 ? "ipv4" : "ipv6";
  const list = new BlockList();
  list.addSubnet(network, Number(bits), family);
  return list.check(host, family);
}

/** By `http_proxy` or `https_proxy`, and `no_proxy`. A proxy cannot reach this host's loopback. */
export function proxyOfEnvironment(
  scheme: "http" | "https",
  variables: Variables,
): HttpProxy | null {
  const get = (name: string) => variables[name.toLowerCase()] ?? variables[name] ?? "";
  const name = `${scheme.toUpperCase()}_PROXY`;
  if (get(name) === "" || /^socks\w*:/i.test(get(name))) return null;
  const exempt = (
    get("NO_PROXY")
      .toLowerCase()
      .match(/[^\s,]+/g) ?? []
  ).map((one) => one.replace(/^\*?\./, ""));
  const isExempt = (place: string) =>
    exempt.some((one) => one === "*" || `.${place}`.endsWith(`.${one}`));
  return {
    address: get(name),
    source: name,
    isBypassed: (host, port) =>
      host === "localhost" ||
      isLoopbackAddress(host) ||
      exempt.some((range) => isInRange(host, range)) ||
      isExempt(host) ||
      isExempt(`${host}:${port}`),
  };
}

/** Node's pool serves the next waiting request only when a socket closes, so failures need one. */
function failedSocket(request: ClientRequest, error: Error): Socket {
  const socket = new Socket().on("error", () => undefined);
  request.once("socket", () => socket.destroy(error));
  setImmediate(() => socket.destroy(error));
  return socket;
}

/** Adds a timeout and the store's CAs to the library's agents, and keeps their connections. */
class ProxyPool extends Agent {
  readonly #proxy: HttpProxy;

  constructor(proxy: HttpProxy, options: AgentOptions) {
    super(options);
    this.#proxy = proxy;
  }

  override async connect(
    request: Parameters<HttpProxyAgent<string>["connect"]>[0],
    options: AgentConnectOpts,
  ) {
    const aborter = new AbortController();
    const timer = setTimeout(() => aborter.abort(), CONNECT_MAX_MS);
    const Dialer = options.secureEndpoint ? HttpsProxyAgent : HttpProxyAgent;
    const { signal } = aborter;
    const dialing = { signal, keepAlive: this.keepAlive };
    try {
      const dialer = new Dialer<string>(urlOf(this.#proxy), dialing);
      let status = 200;
      if (options.secureEndpoint)
        request.once("proxyConnect", ({ statusCode }) => (status = statusCode));
      const socket = await dialer.connect(request, options);
      if (status === 200) return socket;
      // The library's last listener would replay the refusal as the store's answer.
      request.off("socket", request.listeners("socket").at(-1) as () => void);
      socket.destroy();
      const refusal = new Error(`it answers CONNECT with HTTP ${status}`);
      throw Object.assign(refusal, { code: PROXY_REFUSED });
    } catch (cause) {
      const reason = signal.aborted
        ? `no connection within ${CONNECT_MAX_MS} ms`
        : messageOf(cause);
      const error = new Error(`the proxy of ${this.#proxy.source}: ${reason}`);
      const code = signal.aborted ? "ETIMEDOUT" : codeOf(cause);
      return failedSocket(request, Object.assign(error, { code }));
    } finally {
      clearTimeout(timer);
    }
  }
}

/** Chooses between the proxy and a direct connection for each request. */
export class ProxyRouter extends Agent {
  readonly #proxy: HttpProxy;
  readonly #direct: HttpAgent;
  readonly #pool: HttpAgent;

  constructor(
    scheme: "http" | "https",
    proxy: HttpProxy,
    direct: HttpAgent,
    options: AgentOptions,
  ) {
    super({ keepAlive: true });
    this.protocol = `${scheme}:`;
    this.#proxy = proxy;
    this.#direct = direct;
    // Without a tunnel, a request is rewritten for the proxy as it connects, so each one connects.
    this.#pool = new ProxyPool(proxy, scheme === "https" ? options : {});
  }

  /** The agent for a server that is reached without the proxy; null for others. */
  bypassFor(host: string, port: number): HttpAgent | null {
    return this.#proxy.isBypassed(host, port) ? this.#direct : null;
  }

  override connect(
    request: ClientRequest,
    { host = "", port, secureEndpoint }: AgentConnectOpts,
  ): HttpAgent {
    if (this.#proxy.isBypassed(host, port)) return this.#direct;
    request.shouldKeepAlive = secureEndpoint;
    return this.#pool;
  }
}
