/**
 * A request that the SDK has completed, as the pattern for requests that bypass its middleware,
 * which costs more CPU than a small object's transfer. They use its address, credentials and way
 * to connect.
 * @module
 */

import type { Agent } from "node:http";
import type { S3Client } from "@aws-sdk/client-s3";
import type { Semaphore } from "../../base/world/concurrency.ts";
import { threadForRequests } from "../../data_plane/request_thread.ts";
import { HttpPool } from "../http_pool.ts";
import { directConnectors } from "./s3_agents.ts";
import { Dispatcher, loginOf, type Observers, type Signing } from "./s3_dispatcher.ts";
import { encodedKey, type Headers, type ObjectRequest } from "./s3_route.ts";
import { sign, targetOf } from "./s3_signer.ts";

type Sent = Parameters<Awaited<ReturnType<S3Client["config"]["signer"]>>["sign"]>[0];
type NodeHandler = {
  httpHandlerConfigs(): { httpAgent?: Agent; httpsAgent?: Agent; socketTimeout?: number };
};
/** Apart, so that no kind of request waits for the connections of another. */
type Connections = NonNullable<ReturnType<typeof connectionsTo>>;
export type Template = Pick<Connections, "ranges" | "parts"> & {
  readonly small: Dispatcher;
  /** Ends before the key. */
  readonly path: string;
  readonly headers: Headers;
  /** Null for a public bucket. */
  readonly signing: Signing | null;
};

/** Access points and directory buckets are signed in other ways. */
const PLAIN_SIGNATURE = /^AWS4-HMAC-SHA256 Credential=\S*\/\d{8}\/([^/]+)\/s3\/aws4_request/;
const CONSTANT_HEADER = /^(host|user-agent|x-amz-request-payer)$/;

let lastOriginId = 0;

/** Passes on each request of some commands that the store has accepted. */
export function onAccepted(
  client: S3Client,
  commands: RegExp,
  take: (sent: Sent, key: string | undefined, response: unknown) => void,
): void {
  client.middlewareStack.add(
    (next, { commandName = "" }) =>
      async (args) => {
        const result = await next(args);
        if (commands.test(commandName))
          take(args.request as Sent, (args.input as { Key?: string }).Key, result.response);
        return result;
      },
    { step: "deserialize", priority: "high" },
  );
}

export class Templates {
  /** Whether the latest request that was to become a template went through a proxy. */
  isProxied = false;
  readonly #config: S3Client["config"];
  readonly #observers: Observers;
  readonly #slots: Semaphore;
  /** By origin. They outlast templates. */
  readonly #connections = new Map<string, Connections>();

  /** @param slots limit small requests, together with those of the SDK */
  constructor({ config }: S3Client, observers: Observers, slots: Semaphore) {
    this.#slots = slots;
    this.#config = config;
    this.#observers = observers;
  }

  /** Null for a request that cannot be imitated, such as one through a proxy. */
  of(sent: Sent, key = "", clock: Signing["clock"] = this.#config): Template | null {
    const { authorization } = sent.headers;
    const region = PLAIN_SIGNATURE.exec(authorization ?? "")?.[1] ?? null;
    const suffix = encodedKey(key);
    if ((authorization !== undefined && region === null) || !sent.path.endsWith(`/${suffix}`))
      return null;
    const connections = this.#connectionsFor(sent);
    this.isProxied = connections === null;
    if (connections === null) return null;
    const { ranges, parts, origin, thread } = connections;
    const path = sent.path.slice(0, sent.path.length - suffix.length);
    const headers = Object.fromEntries(
      Object.entries(sent.headers).filter(([name]) => CONSTANT_HEADER.test(name)),
    );
    const credentials = () => this.#config.credentials();
    const signing = region === null ? null : { region, credentials, clock };
    const small = new Dispatcher(
      thread,
      { origin, path, headers },
      signing,
      this.#observers,
      this.#slots,
    );
    return { ranges, parts, small, path, headers, signing };
  }

  #connectionsFor({ protocol, hostname, port }: Sent): Connections | null {
    const origin = `${protocol}${hostname} ${port}`;
    const known = this.#connections.get(origin);
    if (known !== undefined) return known;
    const handler = this.#config.requestHandler as unknown as NodeHandler; // as in Node
    const { httpAgent, httpsAgent, socketTimeout = 0 } = handler.httpHandlerConfigs();
    const [agent, usualPort] = protocol === "https:" ? [httpsAgent, 443] : [httpAgent, 80];
    const host = hostname.replace(/^\[|\]$/g, "");
    const made = agent ? connectionsTo(agent, host, port ?? usualPort, socketTimeout) : null;
    if (made !== null) this.#connections.set(origin, made);
    return made;
  }
}

/** The head of a request for a range or a part. */
export async function signedBy(template: Template, { method, key, query, ...own }: ObjectRequest) {
  // With a leading spread, V8 would create hidden classes for each request.
  const headers = Object.assign({}, template.headers, own.headers);
  const request = { method, path: template.path + encodedKey(key), query, headers };
  const login = template.signing && (await loginOf(template.signing));
  if (login !== null) sign(request, login, Date.now() + login.clockOffsetMs);
  return { target: targetOf(request), headers };
}

function connectionsTo(agent: Agent, host: string, port: number, timeoutMs: number) {
  const direct = directConnectors(agent, host, port);
  if (direct === null) return null;
  const { address, connectionsMax, bulk } = direct;
  return {
    ranges: new HttpPool(bulk, connectionsMax, timeoutMs),
    parts: new HttpPool(bulk, connectionsMax, timeoutMs),
    origin: { id: ++lastOriginId, address, connectionsMax, timeoutMs },
    thread: threadForRequests(),
  };
}
