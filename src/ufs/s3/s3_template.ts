/**
 * A request that the SDK has completed, as the pattern for requests that bypass it. They use its
 * address, credentials and way to connect.
 * @module
 */
import type { Agent, RequestOptions } from "node:http";
import type { S3Client } from "@aws-sdk/client-s3";
import { uriEncode } from "../../base/common/uri_encode.ts";
import { LeanConnections } from "../lean_connections.ts";
import { directConnector } from "./s3_agents.ts";
import { type LeanRequest, LeanSigner } from "./s3_lean_signer.ts";

type Headers = Readonly<Record<string, string>>;
export type Sent = Parameters<Awaited<ReturnType<S3Client["config"]["signer"]>>["sign"]>[0];
type NodeHandler = {
  httpHandlerConfigs(): { httpAgent?: Agent; httpsAgent?: Agent; socketTimeout?: number };
};
export type ObjectRequest = Pick<LeanRequest, "method" | "query"> & {
  readonly key: string;
  readonly headers?: Headers;
};
export type Template = {
  readonly connection: RequestOptions;
  /** Null behind a proxy. */
  readonly direct: LeanConnections | null;
  /** Ends before the key. */
  readonly path: string;
  readonly headers: Headers;
  /** Null for a public bucket. */
  readonly signer: LeanSigner | null;
};

/** Access points and directory buckets are signed in other ways. */
const PLAIN_SIGNATURE = /^AWS4-HMAC-SHA256 Credential=\S*\/\d{8}\/([^/]+)\/s3\/aws4_request/;
const CONSTANT_HEADER = /^(host|user-agent|x-amz-request-payer)$/;

function encodedKey(key: string): string {
  return uriEncode(key).replaceAll("%2F", "/");
}

export class Templates {
  readonly #config: S3Client["config"];
  /** By origin. They outlast templates. */
  readonly #direct = new Map<string, LeanConnections>();

  constructor({ config }: S3Client) {
    this.#config = config;
  }

  /** Null for a request that cannot be imitated. */
  of({ protocol, hostname, port, path, headers }: Sent, key = ""): Template | null {
    const { authorization } = headers;
    const region = PLAIN_SIGNATURE.exec(authorization ?? "")?.[1];
    const suffix = encodedKey(key);
    if ((authorization !== undefined && region === undefined) || !path.endsWith(`/${suffix}`))
      return null;
    const handler = this.#config.requestHandler as unknown as NodeHandler; // as in Node
    const { httpAgent, httpsAgent, socketTimeout: timeout } = handler.httpHandlerConfigs();
    const agent = protocol === "https:" ? httpsAgent : httpAgent;
    if (agent === undefined) return null;
    const host = hostname.replace(/^\[|\]$/g, "");
    const origin = `${protocol}${host} ${port}`;
    const connect = directConnector(agent, host, port);
    if (connect !== null && !this.#direct.has(origin))
      this.#direct.set(origin, new LeanConnections(connect, agent.maxSockets, timeout ?? 0));
    return {
      connection: { protocol, host, port, agent, timeout },
      direct: this.#direct.get(origin) ?? null,
      path: path.slice(0, path.length - suffix.length),
      headers: Object.fromEntries(
        Object.entries(headers).filter(([name]) => CONSTANT_HEADER.test(name)),
      ),
      signer: region === undefined ? null : new LeanSigner(region),
    };
  }

  async signed(template: Template, request: ObjectRequest) {
    const { method, query } = request;
    const path = template.path + encodedKey(request.key);
    // With a leading spread, V8 would create hidden classes for each request.
    const headers = Object.assign({}, template.headers, request.headers);
    template.signer?.sign(
      { method, path, query, headers },
      await this.#config.credentials(),
      Date.now() + this.#config.systemClockOffset,
    );
    return { target: query === "" ? path : `${path}?${query}`, headers };
  }
}
