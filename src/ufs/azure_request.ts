/**
 * Signed requests to the Blob service of an Azure storage account.
 * @module
 */
import { createHmac } from "node:crypto";
import type { IncomingMessage } from "node:http";
import { ask } from "./http_ask.ts";
import { s3Agents } from "./s3_agents.ts";

export type AzureCredentials =
  | { readonly kind: "key"; readonly key: string }
  /** A shared access signature: query parameters that are added to each URL. */
  | { readonly kind: "sas"; readonly token: string };

export type AzureAccount = {
  readonly account: string;
  /** URL of the account's Blob service, without "/" at the end. */
  readonly endpoint: string;
  readonly credentials: AzureCredentials;
  readonly socketsMax?: number;
  /** A call fails when the server sends nothing for this long. */
  readonly silenceMaxMs?: number;
};

export type AzureCall = {
  readonly method: "GET" | "HEAD" | "PUT" | "DELETE";
  /** Container and blob, not encoded. */
  readonly path: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
  readonly signal?: AbortSignal;
};

const VERSION = "2021-12-02";
const SOCKETS_MAX = 64;
const SILENCE_MAX_MS = 20_000;
/** Headers whose values are signed by their place. */
const SIGNED = [
  "content-encoding",
  "content-language",
  "content-length",
  "content-md5",
  "content-type",
  "date",
  "if-modified-since",
  "if-match",
  "if-none-match",
  "if-unmodified-since",
  "range",
];

/** Percent-encodes a path, and leaves its slashes. */
export const encodedPath = (path: string) =>
  path
    .split("/")
    .map((name) =>
      encodeURIComponent(name).replace(
        /[!'()*]/g,
        (one) => `%${one.charCodeAt(0).toString(16).toUpperCase()}`,
      ),
    )
    .join("/");

/** Azure sorts an underscore before digits. */
const sortKeyOf = (header: string) => header.replaceAll("_", ".");

export class AzureRequests {
  readonly #account: AzureAccount;
  readonly #agents: ReturnType<typeof s3Agents>;

  constructor(account: AzureAccount) {
    this.#account = account;
    this.#agents = s3Agents(account.socketsMax ?? SOCKETS_MAX);
  }

  /** The URL of a blob, which the service can read when it copies. */
  urlOf(path: string): string {
    const { endpoint, credentials } = this.#account;
    const suffix = credentials.kind === "sas" ? `?${credentials.token}` : "";
    return `${endpoint}/${encodedPath(path)}${suffix}`;
  }

  /** @returns the answer, whose body must be read or destroyed */
  send({
    method,
    path,
    query = {},
    headers = {},
    body,
    signal,
  }: AzureCall): Promise<IncomingMessage> {
    const { endpoint, credentials, silenceMaxMs = SILENCE_MAX_MS } = this.#account;
    const url = new URL(`${endpoint}/${encodedPath(path)}`);
    const words = Object.entries(query).map(
      ([name, value]) => `${name}=${encodeURIComponent(value)}`,
    );
    if (credentials.kind === "sas") words.push(credentials.token);
    const sent: Record<string, string> = {
      ...headers,
      "x-ms-date": new Date().toUTCString(),
      "x-ms-version": VERSION,
      ...(method === "PUT" && { "content-length": String(body?.length ?? 0) }),
    };
    if (credentials.kind === "key")
      sent["authorization"] = this.#signature(credentials.key, {
        method,
        url,
        query,
        headers: sent,
      });
    // As it is: what was signed must not be encoded anew.
    url.search = words.join("&");
    return ask({ method, url, headers: sent, body, signal, agents: this.#agents, silenceMaxMs });
  }

  /** Azure's "Shared Key" signature. */
  #signature(
    key: string,
    {
      method,
      url,
      query,
      headers,
    }: {
      method: string;
      url: URL;
      query: Readonly<Record<string, string>>;
      headers: Readonly<Record<string, string>>;
    },
  ): string {
    const { account } = this.#account;
    const byPlace = SIGNED.map((name) => {
      const value = headers[name] ?? "";
      return name === "content-length" && value === "0" ? "" : value;
    });
    const own = Object.entries(headers)
      .map(([name, value]) => [name.toLowerCase(), value] as const)
      .filter(([name]) => name.startsWith("x-ms-"))
      .sort(([left], [right]) => (sortKeyOf(left) < sortKeyOf(right) ? -1 : 1))
      .map(([name, value]) => `${name}:${value}`);
    const asked = Object.keys(query)
      .sort()
      .map((name) => `${name}:${query[name]}`);
    const resource = [`/${account}${url.pathname}`, ...asked];
    const text = [method, ...byPlace, ...own, ...resource].join("\n");
    const digest = createHmac("sha256", Buffer.from(key, "base64")).update(text).digest("base64");
    return `SharedKey ${account}:${digest}`;
  }
}
