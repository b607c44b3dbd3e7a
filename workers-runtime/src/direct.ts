/**
 * Reads whole files over HTTP, directly from the workers. In browsers that is several times as fast
 * as WebSockets.
 *
 * The master returns signed URLs of the blocks. They are valid for some minutes, and are requested
 * again when they have expired. Workers send their stored checksums with the bytes, and each
 * stretch is verified. If a worker fails or is too slow, the data is read through the master.
 * @module
 */
import type { EdgePlaces, EdgeStatus } from "../../src/front_ends/edge/words.ts";
import type { RockpoolClient } from "./client.ts";
import { deadlineOf } from "./deadline.ts";
import { EdgeError } from "./edge_error.ts";
import { stretches } from "./stretch_body.ts";

const STALL_MS = 3000;
/** Answers for the old path of a moved file: nothing is there, or something else. */
const MAY_BE_MOVED = /^(NOT_FOUND|ABORTED|FAILED_PRECONDITION|PERMISSION_DENIED)$/;

/** A patch keeps a file's id and length. Its revision is the fourth part of the ETag, if any. */
const contentOf = ({ id, lengthBytes, etag }: EdgeStatus) =>
  `${id} ${lengthBytes} ${etag.split("-")[3]}`;

export type DirectCounts = { direct: number; relayed: number };

export type DirectOptions = {
  readonly signal?: AbortSignal;
  /** Receives the number of bytes by source. */
  readonly counts?: DirectCounts;
  /** A worker that is silent for this long is given up. */
  readonly stallMs?: number;
};

/** Reads one whole file, and remembers which workers cannot be reached. */
class DirectRead {
  readonly #client: RockpoolClient;
  readonly #path: string;
  readonly #options: DirectOptions;
  readonly #counts: DirectCounts;
  /** Workers that never answered, and so cannot be reached from here. */
  readonly #unreachable = new Set<string>();

  constructor(client: RockpoolClient, path: string, options: DirectOptions) {
    this.#client = client;
    this.#path = path;
    this.#options = options;
    this.#counts = options.counts ?? { direct: 0, relayed: 0 };
  }

  /** @throws EdgeError ABORTED when the file has changed */
  async locate(known?: EdgeStatus): Promise<EdgePlaces> {
    const request = { op: "locate", path: this.#path, ...(known && { id: known.id }) } as const;
    const places: EdgePlaces = await this.#client.call(request, this.#options.signal);
    if (known !== undefined && contentOf(places.status) !== contentOf(known))
      throw new EdgeError("ABORTED", `${this.#path} was replaced`, "Read it from the beginning");
    return places;
  }

  async *run(): AsyncGenerator<Uint8Array, void, undefined> {
    let places = await this.locate();
    const { status } = places;
    for (const [index, { offset, length }] of places.blocks.entries()) {
      let done = 0;
      let isAnew = false;
      const urls = [...(places.blocks[index]?.urls ?? [])];
      for (let url = urls.shift(); url !== undefined && done < length; url = urls.shift()) {
        const given = { isTooLate: false };
        for await (const piece of this.#fetched(url, done, length, given)) {
          done += piece.length;
          yield piece;
        }
        if (!given.isTooLate || isAnew) continue;
        // The URLs have expired. The new ones are used for the later blocks, too.
        isAnew = true;
        places = await this.locate(status);
        urls.splice(0, urls.length, ...(places.blocks[index]?.urls ?? []));
      }
      if (done < length) yield* this.#relayed(offset + done, length - done, status);
    }
  }

  /**
   * Reads a block from a worker. Yields less than the whole block if anything fails; the caller
   * then uses other copies, or the master.
   */
  async *#fetched(
    url: string,
    from: number,
    length: number,
    given: { isTooLate: boolean },
  ): AsyncGenerator<Uint8Array, void, undefined> {
    const { origin } = new URL(url);
    if (this.#unreachable.has(origin)) return;
    const { signal, stallMs = STALL_MS } = this.#options;
    const deadline = deadlineOf(stallMs, signal);
    let hasAnswered = false;
    try {
      const headers = { range: `bytes=${from}-${length - 1}` };
      const fetched = fetch(`${url}&sums=1`, { headers, signal: deadline.signal });
      const { status, body } = await Promise.race([deadline.gone, fetched]);
      hasAnswered = true;
      given.isTooLate = status === 403;
      if (body === null) return;
      if (status !== 206) return await body.cancel();
      for await (const stretch of stretches(body, this.#client.crc, deadline)) {
        this.#counts.direct += stretch.length;
        yield stretch;
      }
    } catch {
      // Network errors have different types in each runtime. They never reach the caller.
      signal?.throwIfAborted();
      if (!hasAnswered) this.#unreachable.add(origin);
    } finally {
      // Ends the transfer if it is still running.
      deadline.abort();
    }
  }

  /** Reads a range at the master. A file that was moved has another path and another etag. */
  async *#relayed(
    offset: number,
    length: number,
    known: EdgeStatus,
  ): AsyncGenerator<Uint8Array, void, undefined> {
    const { signal } = this.#options;
    const { path, etag } = known;
    let done = 0;
    let reader: ReadableStreamDefaultReader<Uint8Array> | undefined;
    try {
      const range = { offset, length, etag, signal, direct: false };
      reader = (await this.#client.stream(path, range)).getReader();
      for (;;) {
        const { value } = await reader.read();
        if (value === undefined) return;
        done += value.length;
        this.#counts.relayed += value.length;
        yield value;
      }
    } catch (error) {
      // Also in the middle: after a broken connection, the stream asks for its path again.
      if (!(error instanceof EdgeError && MAY_BE_MOVED.test(error.status))) throw error;
      const { status } = await this.locate(known);
      if (status.path === path && status.etag === etag) throw error;
      yield* this.#relayed(offset + done, length - done, status);
    } finally {
      reader?.cancel().catch(() => {}); // it may have failed before
    }
  }
}

/** Reads a whole file in order. */
export function readDirect(
  client: RockpoolClient,
  path: string,
  options: DirectOptions = {},
): AsyncGenerator<Uint8Array, void, undefined> {
  return new DirectRead(client, path, options).run();
}
