/**
 * Caches pages of files in memory, up to a number of bytes. The least recently used ones are
 * dropped first.
 *
 * Pages are stored by ETag, so they never belong to another version of the file. The ETag of a path
 * is checked on each read, but at most once per second. A cache may be shared by clients with the
 * same token and cluster, for example by all requests to a Worker. Permissions are not checked
 * again for cached pages.
 * @module
 */
import type { EdgeStatus } from "../../src/front_ends/edge/words.ts";
import type { RockpoolClient } from "./client.ts";
import { EdgeError } from "./edge_error.ts";
import { statusToRead } from "./status_to_read.ts";

const PAGE_BYTES = 65536;
/** Larger reads are streamed and not cached. */
const READ_BYTES_MAX = 32 * PAGE_BYTES;
const STATUSES_MAX = 1000;

const isCount = (value: number) => Number.isInteger(value) && value >= 0;

export type PageCacheOptions = {
  readonly bytesMax?: number;
  /** How long the ETag of a path is used without a new check. */
  readonly freshMs?: number;
};

export class PageCache {
  readonly #bytesMax: number;
  readonly #freshMs: number;
  readonly #pages = new Map<string, Uint8Array>();
  readonly #statuses = new Map<string, { readonly status: EdgeStatus; readonly atMs: number }>();
  #bytes = 0;

  constructor({ bytesMax = 16 * 1024 * 1024, freshMs = 1000 }: PageCacheOptions = {}) {
    this.#bytesMax = bytesMax;
    this.#freshMs = freshMs;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** As `client.read`, but uses cached pages. */
  async read(
    client: RockpoolClient,
    path: string,
    {
      offset,
      length,
      signal,
    }: {
      readonly offset?: number;
      readonly length?: number;
      readonly signal?: AbortSignal;
    } = {},
  ): Promise<Uint8Array> {
    const [start, wanted] = [offset ?? 0, length ?? Infinity];
    if (!isCount(start) || !(isCount(wanted) || wanted === Infinity))
      throw new EdgeError(
        "INVALID_ARGUMENT",
        `Cannot read ${wanted} bytes at ${start} of ${path}`,
        "Give an offset and a length that are whole numbers from 0 on",
      );
    for (let isRepeat = false; ; isRepeat = true) {
      const { lengthBytes, etag } = await this.#status(client, path, signal);
      const end = Math.min(lengthBytes, start + wanted);
      const bytes = end - start;
      if (bytes <= 0) return new Uint8Array(0);
      const options = signal === undefined ? {} : { signal };
      try {
        if (bytes > READ_BYTES_MAX)
          return await client.read(path, { offset: start, length: bytes, etag, ...options });
        return await this.#joined(client, path, etag, [start, end, lengthBytes], signal);
      } catch (error) {
        this.#statuses.delete(path);
        const isReplaced = error instanceof EdgeError && error.status === "ABORTED";
        if (!isReplaced || isRepeat) throw error;
      }
    }
  }

  async #joined(
    client: RockpoolClient,
    path: string,
    etag: string,
    [start, end, lengthBytes]: readonly [number, number, number],
    signal?: AbortSignal,
  ): Promise<Uint8Array> {
    const into = new Uint8Array(end - start);
    const put = (from: number, page: Uint8Array) => {
      const skip = Math.max(0, start - from);
      into.set(page.subarray(skip, end - from), from + skip - start);
    };
    const missing: { path: string; offset: number; length: number; etag: string }[] = [];
    for (let from = start - (start % PAGE_BYTES); from < end; from += PAGE_BYTES) {
      const page = this.#take(`${etag}${from}`);
      if (page !== undefined) put(from, page);
      else {
        const length = Math.min(PAGE_BYTES, lengthBytes - from);
        missing.push({ path, offset: from, length, etag });
      }
    }
    if (missing.length === 0) return into;
    const pages = await client.readMany(missing, signal);
    for (const [at, { offset }] of missing.entries()) {
      const page = pages[at];
      if (!(page instanceof Uint8Array)) throw page;
      put(offset, page);
      this.#keep(`${etag}${offset}`, page.slice());
    }
    return into;
  }

  async #status(client: RockpoolClient, path: string, signal?: AbortSignal): Promise<EdgeStatus> {
    const known = this.#statuses.get(path);
    if (known !== undefined && Date.now() - known.atMs < this.#freshMs) return known.status;
    const atMs = Date.now();
    const status = await statusToRead(client, path, signal);
    this.#statuses.delete(path);
    // Their status has the length 0.
    if (status.isDirectory || !status.isCompleted) {
      const why = status.isDirectory ? "a directory" : "being written";
      throw new EdgeError("FAILED_PRECONDITION", `Cannot read ${path}: it is ${why}`);
    }
    this.#statuses.set(path, { status, atMs });
    const [oldest] = this.#statuses.keys();
    if (this.#statuses.size > STATUSES_MAX && oldest !== undefined) this.#statuses.delete(oldest);
    return status;
  }

  #take(key: string): Uint8Array | undefined {
    const page = this.#pages.get(key);
    if (page === undefined) return undefined;
    this.#pages.delete(key);
    this.#pages.set(key, page);
    return page;
  }

  #keep(key: string, page: Uint8Array): void {
    this.#bytes += page.length - (this.#pages.get(key)?.length ?? 0);
    this.#pages.delete(key);
    this.#pages.set(key, page);
    for (const [oldest, { length }] of this.#pages) {
      if (this.#bytes <= this.#bytesMax) break;
      this.#pages.delete(oldest);
      this.#bytes -= length;
    }
  }
}
