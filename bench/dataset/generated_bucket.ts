/**
 * A read-only S3 bucket whose keys and contents are computed, 30 ms away. A real server would need
 * more CPU to list a million files than the cluster that is measured.
 * @module
 */
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { partitionPoint } from "../../src/client/session/leased_page.ts";

const DELAY_MS = 30;
const FILE_BYTES = 1024;
const PAGE_KEYS = 1000;
const MODIFIED = new Date("2026-01-01");
const ETAG = `"${"0".repeat(32)}"`;

const element = (name: string, value: unknown) => `<${name}>${value}</${name}>`;
const ATTRIBUTES =
  element("LastModified", MODIFIED.toISOString()) +
  element("ETag", ETAG) +
  element("Size", FILE_BYTES);

export class GeneratedBucket {
  requestCount = 0;
  readonly #keys: readonly string[];
  readonly #server = createServer({ keepAliveTimeout: 60_000 }, (request, response) => {
    this.requestCount += 1;
    setTimeout(() => this.#answer(request, response), DELAY_MS);
  });

  /** Each file holds its key, padded with spaces. */
  constructor(fileCount: number, directoryCount: number) {
    const keyOf = (_: unknown, n: number) => `data/${n % directoryCount}/${n}.jpg`;
    this.#keys = Array.from({ length: fileCount }, keyOf).sort();
  }

  /** @returns the endpoint */
  async start(): Promise<string> {
    await once(this.#server.listen(0, "127.0.0.1"), "listening");
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  stop(): void {
    this.#server.close().closeAllConnections();
  }

  #positionOf(key: string): number {
    return partitionPoint(this.#keys, (other) => other < key);
  }

  #answer({ url = "", method, headers }: IncomingMessage, response: ServerResponse): unknown {
    const { pathname, searchParams } = new URL(url, "http://bucket");
    const key = pathname.split("/").slice(2).join("/");
    const fail = (status: number, code: string) =>
      response.writeHead(status).end(element("Error", element("Code", code)));
    if (method !== "GET" && method !== "HEAD") return fail(403, "AccessDenied");
    if (key === "") return response.end(element("ListBucketResult", this.#page(searchParams)));
    if (this.#keys[this.#positionOf(key)] !== key) return fail(404, "NoSuchKey");
    const [first = 0, last = FILE_BYTES] = headers.range?.match(/\d+/g)?.map(Number) ?? [];
    const body = key.padEnd(FILE_BYTES).slice(first, last + 1);
    const range = `bytes ${first}-${first + body.length - 1}/${FILE_BYTES}`;
    response.writeHead(headers.range ? 206 : 200, {
      etag: ETAG,
      "last-modified": MODIFIED.toUTCString(),
      "content-length": body.length,
      ...(headers.range && { "content-range": range }),
    });
    return response.end(body);
  }

  /** A continuation token is the position of the next key. */
  #page(query: URLSearchParams): string {
    const prefix = query.get("prefix") ?? "";
    const afterStart = this.#positionOf(`${query.get("start-after") ?? ""}\0`);
    const end = this.#positionOf(`${prefix}~`);
    const limit = Math.min(PAGE_KEYS, Number(query.get("max-keys") ?? PAGE_KEYS));
    const isFlat = !query.get("delimiter");
    let at = Math.max(
      this.#positionOf(prefix),
      afterStart,
      Number(query.get("continuation-token")),
    );
    let rows = "";
    for (let count = 0; count < limit && at < end; count++) {
      const key = this.#keys[at] as string;
      const directory = isFlat ? "" : key.slice(0, key.indexOf("/", prefix.length) + 1);
      rows += directory
        ? element("CommonPrefixes", element("Prefix", directory))
        : element("Contents", element("Key", key) + ATTRIBUTES);
      at = directory ? this.#positionOf(`${directory}~`) : at + 1;
    }
    const token = at < end ? element("NextContinuationToken", at) : "";
    return element("IsTruncated", at < end) + token + rows;
  }
}
