/**
 * Files that clients of the REST API have open. A request names one by its number.
 * @module
 */

import { finished } from "node:stream/promises";
import { RockpoolError } from "../../base/common/errors.ts";
import { Mutex } from "../../base/world/concurrency.ts";
import type { Random } from "../../base/world/ports.ts";
import { within } from "../../base/world/waiting.ts";
import type { OpenedFile } from "../../client/read/opened_file.ts";
import { closed } from "../../client/write/closed.ts";
import type { FileOutStream } from "../../client/write/file_out_stream.ts";

const STREAMS_MAX = 1024;
/** A file that is written and left alone for this long is given up, which leaves no file. */
const IDLE_MAX_MS = 3_600_000;
/** As on the web ports. Later requests on the stream wait for a silent one. */
const SILENCE_MAX_MS = 60_000;
/** Numbers begin below this, which leaves as many again that fit the `int` of Java's clients. */
const FIRST_MAX = 2 ** 30;

type Reader = { readonly in: OpenedFile; state: "new" | "begun" | "read" };
/** A request runs after the earlier ones, which may have stalled while their client went on. */
type Writer = { readonly out: FileOutStream; readonly requests: Mutex };
type Open = (Reader | Writer) & { usedMs: number };

export type WholeRead = { readonly file: OpenedFile; readonly pieces: AsyncGenerator<Uint8Array> };

/** @throws RockpoolError DEADLINE_EXCEEDED when the client sends nothing for too long */
async function* untilSilent(body: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const pieces = body[Symbol.asyncIterator]();
  for (;;) {
    const next = await within(pieces.next(), SILENCE_MAX_MS, "Waiting for more of the request");
    if (next.done === true) return;
    yield next.value;
  }
}

async function* piecesOf(reader: Reader, signal: AbortSignal): AsyncGenerator<Uint8Array> {
  yield* reader.in.chunks({ signal });
  reader.state = "read";
}

export class OpenStreams {
  readonly #nowMs: () => number;
  /** By number; the longest unused is first. */
  readonly #open = new Map<number, Open>();
  /** Files that have not cleaned up yet, also those whose stream has ended. */
  readonly #outs = new Set<FileOutStream>();
  readonly #creations = new Set<Promise<number>>();
  #isClosed = false;
  #last: number;

  constructor(nowMs: () => number, random: Random) {
    this.#nowMs = nowMs;
    // With the same numbers in each process, a client of another one would write into a file here.
    this.#last = random.uint32() % FIRST_MAX;
  }

  addReader(file: OpenedFile): number {
    return this.#add({ in: file, state: "new", usedMs: this.#nowMs() });
  }

  /** Adds the writer of a new file. @throws RockpoolError UNAVAILABLE after `closeAll` */
  async create(createFile: () => Promise<FileOutStream>): Promise<number> {
    if (this.#isClosed) throw new RockpoolError("UNAVAILABLE", "The proxy is stopping");
    const creation = createFile().then((out) => this.addWriter(out));
    this.#creations.add(creation);
    return creation.finally(() => this.#creations.delete(creation));
  }

  addWriter(out: FileOutStream): number {
    this.#outs.add(out.once("close", () => this.#outs.delete(out)));
    out.on("error", () => undefined); // the next request on it hears of it
    return this.#add({ out, requests: new Mutex(), usedMs: this.#nowMs() });
  }

  #add(open: Open): number {
    this.#dropIdle();
    if (this.#open.size >= STREAMS_MAX) {
      if ("out" in open) open.out.destroy();
      throw new RockpoolError(
        "RESOURCE_EXHAUSTED",
        `${STREAMS_MAX} streams are open`,
        "Close those that are done: POST /api/v1/streams/ID/close",
      );
    }
    this.#last += 1;
    this.#open.set(this.#last, open);
    return this.#last;
  }

  #dropIdle(): void {
    for (const [id, open] of this.#open) {
      if (this.#nowMs() - open.usedMs < IDLE_MAX_MS) continue;
      this.#open.delete(id);
      if ("out" in open) open.out.destroy();
    }
  }

  #get(id: number): Open {
    const open = this.#open.get(id);
    if (open === undefined)
      throw new RockpoolError(
        "NOT_FOUND",
        "stream does not exist",
        "Open it anew: a stream belongs to one process, and ends after an hour without use",
      );
    open.usedMs = this.#nowMs();
    this.#open.delete(id);
    this.#open.set(id, open);
    return open;
  }

  /**
   * The bytes of a file; none the second time.
   * @throws RockpoolError FAILED_PRECONDITION when the first time has not come to the end
   */
  read(id: number, signal: AbortSignal): WholeRead | null {
    const open = this.#get(id);
    if ("out" in open)
      throw new RockpoolError("INVALID_ARGUMENT", `Stream ${id} is for writing`, "Use write");
    if (open.state === "read") return null;
    if (open.state === "begun")
      throw new RockpoolError(
        "FAILED_PRECONDITION",
        `An earlier read of stream ${id} has not come to the end of the file`,
        "Open the file anew",
      );
    open.state = "begun";
    return { file: open.in, pieces: piecesOf(open, signal) };
  }

  /** @returns the number of bytes */
  async write(id: number, body: AsyncIterable<Uint8Array>): Promise<number> {
    const open = this.#get(id);
    if ("in" in open)
      throw new RockpoolError("INVALID_ARGUMENT", `Stream ${id} is for reading`, "Use read");
    return open.requests.run(() => this.#take(id, open, body));
  }

  async #take(id: number, open: Open & Writer, body: AsyncIterable<Uint8Array>): Promise<number> {
    this.#get(id); // an earlier request may have ended the stream
    let lengthBytes = 0;
    try {
      for await (const bytes of untilSilent(body)) {
        await new Promise<void>((resolve, reject) => {
          open.out.write(bytes, (error) => (error ? reject(error) : resolve()));
        });
        lengthBytes += bytes.length;
        open.usedMs = this.#nowMs(); // one request may take hours
      }
    } catch (error) {
      // Nobody can tell how much of a broken request was taken, so the file is given up.
      this.#open.delete(id);
      open.out.destroy();
      throw error;
    }
    return lengthBytes;
  }

  /** @param signal fires when the client is gone */
  async close(id: number, signal?: AbortSignal): Promise<void> {
    const open = this.#get(id);
    if ("in" in open) return void this.#open.delete(id);
    await open.requests.run(async () => {
      this.#get(id); // an earlier request may have ended the stream
      this.#open.delete(id);
      if (signal !== undefined) open.out.dropOn(signal);
      open.out.end();
      await finished(open.out);
    });
  }

  /** Gives up all files that are being written. Their client is needed until this resolves. */
  async closeAll(): Promise<void> {
    this.#isClosed = true;
    const giveUp = () => Promise.all([...this.#outs].map((out) => closed(out.destroy())));
    await Promise.all([giveUp(), Promise.allSettled(this.#creations).then(giveUp)]);
    this.#open.clear();
  }
}
