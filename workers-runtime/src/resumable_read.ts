/**
 * One read of a file, across as many requests as it takes. Each request after the first names the
 * version and the next byte. It follows a failure, or the last of the places that an answer named.
 * @module
 */
import type { Place, ReadHead, Selection } from "../../src/front_ends/edge/words.ts";
import type { Deadline } from "./deadline.ts";
import { EdgeError, unavailable } from "./edge_error.ts";

export type ReadOptions = {
  readonly offset?: number;
  readonly length?: number;
  /** Fail with ABORTED unless the file has this ETag. */
  readonly etag?: string;
  /** Reads so many bytes at the end, instead of `offset` and `length`. */
  readonly suffix?: number;
  /** Asks for the headers that were stored with the file. */
  readonly headers?: boolean;
  /** For `respond`: lets the master choose the range by the headers of an HTTP request. */
  readonly select?: Selection;
  /** False: do not read from workers. */
  readonly direct?: boolean;
  readonly signal?: AbortSignal | undefined;
};

export type Head = Omit<ReadHead, "version" | "places">;

export type ReadRoutes = {
  /** Asks a master. Yields its answer, and then the data. @param failures of this read, so far */
  ask(request: object, failures: number): AsyncIterable<ReadHead | Uint8Array>;
  /** Reads from a worker; undefined when workers are not to be asked. */
  readonly block: ((place: Place) => AsyncIterable<Uint8Array> | never[]) | undefined;
  /** Waits before the next try. @throws the error when there is none */
  pause(error: unknown, hasBegun: boolean): Promise<void>;
};

/** Up to here, the master's relaying costs less than another round trip. */
const DIRECT_ABOVE_BYTES = 1024 * 1024;

export class ResumableRead {
  readonly #path: string;
  readonly #routes: ReadRoutes;
  #block: ReadRoutes["block"];
  /** Fields of the next request. Undefined ones are not sent. */
  #wanted: object;
  #at = 0;
  /** -1 until the first answer. */
  #end = -1;

  constructor(path: string, options: ReadOptions, routes: ReadRoutes) {
    const { offset, length, suffix, select, etag, headers, direct } = options;
    this.#path = path;
    this.#routes = routes;
    this.#block = direct === false ? undefined : routes.block;
    this.#wanted = { offset, length, suffix, select, etag, headers };
  }

  /** Yields a description of the read first, and then the bytes. */
  async *run(deadline: Deadline): AsyncGenerator<Head | Uint8Array, void, undefined> {
    try {
      for (let failures = 0; this.#at !== this.#end;)
        try {
          for await (const item of this.#request(failures)) {
            deadline.rest();
            yield item;
            deadline.wait();
          }
        } catch (error) {
          failures++;
          await this.#routes.pause(error, this.#end >= 0);
        }
    } finally {
      deadline.end();
    }
  }

  async *#request(failures: number): AsyncGenerator<Head | Uint8Array, void, undefined> {
    const isFirst = this.#end < 0;
    const request = {
      ...{ op: "read", path: this.#path, ...this.#wanted },
      ...(!isFirst && { offset: this.#at, length: this.#end - this.#at }),
      directAbove: this.#block && DIRECT_ABOVE_BYTES,
    };
    let answer: ReadHead | undefined;
    for await (const item of this.#routes.ask(request, failures))
      if (item instanceof Uint8Array) yield this.#counted(item);
      else {
        answer = item;
        if (isFirst) yield this.#begin(item);
      }
    if (answer?.places) yield* this.#fromWorkers(answer.places);
    else if (!answer || this.#at < answer.offset + answer.length)
      throw unavailable("Answer too short");
  }

  #begin({ version, places: _, ...head }: ReadHead): Head {
    this.#at = head.offset;
    this.#end = head.offset + head.length;
    this.#wanted = { id: head.status.id, version };
    return head;
  }

  /** After a worker has failed, the master relays the rest. */
  async *#fromWorkers(places: readonly Place[]): AsyncGenerator<Uint8Array, void, undefined> {
    const block = this.#block;
    this.#block = undefined;
    for (const place of places) {
      const end = this.#at + place.length;
      try {
        for await (const bytes of block?.(place) ?? []) yield this.#counted(bytes);
      } catch (error) {
        await this.#routes.pause(error, true); // no failure of the master
      }
      if (this.#at !== end) return;
    }
    this.#block = block;
  }

  #counted(bytes: Uint8Array): Uint8Array {
    this.#at += bytes.length;
    if (this.#at > this.#end) throw new EdgeError("INTERNAL", "Answer too long");
    return bytes;
  }
}
