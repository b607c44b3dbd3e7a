/**
 * A request that the SDK has completed, as the pattern for requests that bypass its middleware,
 * which costs more CPU than a small object's transfer. They use its address, credentials and way
 * to connect.
 * @module
 */
import type { Agent, RequestOptions } from "node:http";
import type { S3Client } from "@aws-sdk/client-s3";
import { uriEncode } from "../../base/common/uri_encode.ts";
import { HttpPool } from "../http_pool.ts";
import { directConnectors } from "./s3_agents.ts";
import type { Login, SmallRequest, UnsignedRequest } from "./s3_signer.ts";

type Headers = Readonly<Record<string, string>>;
type Sent = Parameters<Awaited<ReturnType<S3Client["config"]["signer"]>>["sign"]>[0];
type Clock = Pick<S3Client["config"], "systemClockOffset">;
type NodeHandler = {
  httpHandlerConfigs(): { httpAgent?: Agent; httpsAgent?: Agent; socketTimeout?: number };
};
export type ObjectRequest = Pick<UnsignedRequest, "method" | "query"> & {
  readonly key: string;
  readonly headers?: Headers;
};
/** Apart, so that no kind waits for the connections of another. */
type Pools = Readonly<Record<"ranges" | "parts" | "small", HttpPool>>;
export type Template = {
  readonly connection: RequestOptions;
  /** Null behind a proxy. */
  readonly direct: Pools | null;
  /** Ends before the key. */
  readonly path: string;
  readonly headers: Headers;
  /** Null for a public bucket. */
  readonly region: string | null;
  /** Each client of the SDK corrects its own clock. */
  readonly clock: Clock;
};

/** Access points and directory buckets are signed in other ways. */
const PLAIN_SIGNATURE = /^AWS4-HMAC-SHA256 Credential=\S*\/\d{8}\/([^/]+)\/s3\/aws4_request/;
const CONSTANT_HEADER = /^(host|user-agent|x-amz-request-payer)$/;

function encodedKey(key: string): string {
  return uriEncode(key).replaceAll("%2F", "/");
}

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
  readonly #config: S3Client["config"];
  /** By origin. They outlast templates. */
  readonly #direct = new Map<string, Pools>();

  constructor({ config }: S3Client) {
    this.#config = config;
  }

  /** Null for a request that cannot be imitated. */
  of(sent: Sent, key = "", clock: Clock = this.#config): Template | null {
    const { protocol, hostname, port, path, headers } = sent;
    const { authorization } = headers;
    const region = PLAIN_SIGNATURE.exec(authorization ?? "")?.[1] ?? null;
    const suffix = encodedKey(key);
    if ((authorization !== undefined && region === null) || !path.endsWith(`/${suffix}`))
      return null;
    const handler = this.#config.requestHandler as unknown as NodeHandler; // as in Node
    const { httpAgent, httpsAgent, socketTimeout: timeout } = handler.httpHandlerConfigs();
    const agent = protocol === "https:" ? httpsAgent : httpAgent;
    if (agent === undefined) return null;
    const host = hostname.replace(/^\[|\]$/g, "");
    const origin = `${protocol}${host} ${port}`;
    const direct = this.#direct.get(origin) ?? poolsFor(agent, host, port, timeout);
    if (direct !== null) this.#direct.set(origin, direct);
    return {
      connection: { protocol, host, port, agent, timeout },
      direct,
      path: path.slice(0, path.length - suffix.length),
      headers: Object.fromEntries(
        Object.entries(headers).filter(([name]) => CONSTANT_HEADER.test(name)),
      ),
      region,
      clock,
    };
  }

  /** The request, with all that its signature needs. */
  async filled(template: Template, request: ObjectRequest): Promise<SmallRequest> {
    const { method, query } = request;
    const path = template.path + encodedKey(request.key);
    // With a leading spread, V8 would create hidden classes for each request.
    const headers = Object.assign({}, template.headers, request.headers);
    const { region } = template;
    if (region === null) return { method, path, query, headers, login: null };
    const { accessKeyId, secretAccessKey, sessionToken } = await this.#config.credentials();
    const clockOffsetMs = template.clock.systemClockOffset;
    const login: Login = { region, accessKeyId, secretAccessKey, sessionToken, clockOffsetMs };
    return { method, path, query, headers, login };
  }
}

function poolsFor(agent: Agent, host: string, port?: number, timeoutMs = 0): Pools | null {
  const connect = directConnectors(agent, host, port);
  if (connect === null) return null;
  const poolOf = (one: typeof connect.bulk) => new HttpPool(one, agent.maxSockets, timeoutMs);
  return {
    ranges: poolOf(connect.bulk),
    parts: poolOf(connect.bulk),
    small: poolOf(connect.small),
  };
}
