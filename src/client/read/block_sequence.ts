/**
 * Reads consecutive blocks, and opens the following ones ahead, since they come from other workers.
 *
 * A block that is opened ahead holds one stream's window in this process. Its worker fetches the
 * rest into its cache meanwhile. The distance grows with the bytes that the reader has taken, so a
 * reader that stops early wastes little.
 * @module
 */
import { setMaxListeners } from "node:events";
import { throwIfAborted } from "../context.ts";
import type { Signal } from "../ports.ts";
import type { BlockReader } from "./block_read.ts";

const GROWTH = 4;
const AHEAD_BYTES_MAX = 128 * 1024 * 1024;
const AHEAD_BLOCKS_MAX = 12;

type Chunks = AsyncGenerator<Uint8Array, void, undefined>;

/** The reader of the bytes from a position of the file to the end of their block or range. */
export type ReaderAt = (positionBytes: number, signal: Signal) => BlockReader;

type Opened = {
  readonly chunks: Chunks;
  readonly first?: Promise<IteratorResult<Uint8Array, void>>;
};

export class BlockSequence {
  readonly #readerAt: ReaderAt;
  readonly #startBytes: number;
  readonly #endBytes: number;
  readonly #aborter = new AbortController();
  /** The block that is being read, and those ahead of it. */
  readonly #opened: Opened[] = [];
  #next: BlockReader | null = null;
  #openedBytes: number;
  #positionBytes: number;

  constructor(readerAt: ReaderAt, startBytes: number, endBytes: number) {
    this.#readerAt = readerAt;
    this.#startBytes = startBytes;
    this.#endBytes = endBytes;
    this.#openedBytes = startBytes;
    this.#positionBytes = startBytes;
    setMaxListeners(0, this.#aborter.signal);
  }

  async *read(signal: Signal): Chunks {
    const passOn = () => this.#aborter.abort(signal?.reason);
    signal?.addEventListener("abort", passOn);
    try {
      while (this.#positionBytes < this.#endBytes) {
        throwIfAborted(signal);
        const { chunks, first } = this.#opened[0] ?? this.#open(this.#nextReader(), false);
        for (let next = await (first ?? chunks.next()); !next.done; next = await chunks.next()) {
          this.#positionBytes += next.value.length;
          yield next.value;
          this.#openAhead();
        }
        this.#opened.shift();
      }
    } finally {
      signal?.removeEventListener("abort", passOn);
      if (this.#opened.length > 0) this.#aborter.abort(new Error("the read has ended"));
      for (const { chunks } of this.#opened) chunks.return().catch(() => undefined);
    }
  }

  #nextReader(): BlockReader {
    this.#next ??= this.#readerAt(this.#openedBytes, this.#aborter.signal);
    return this.#next;
  }

  #openAhead(): void {
    const earnedBytes = GROWTH * (this.#positionBytes - this.#startBytes);
    while (this.#openedBytes < this.#endBytes && this.#opened.length <= AHEAD_BLOCKS_MAX) {
      const distanceBytes = this.#openedBytes - this.#positionBytes;
      if (distanceBytes >= Math.min(earnedBytes, AHEAD_BYTES_MAX)) return;
      const reader = this.#nextReader();
      if (distanceBytes + reader.lengthBytes > earnedBytes) return;
      const isBegun = reader.gainsByStartingEarly;
      if (isBegun && !reader.reserveWindow()) return;
      this.#open(reader, isBegun);
    }
  }

  #open(reader: BlockReader, isBegun: boolean): Opened {
    const chunks = reader.read();
    const opened = isBegun ? { chunks, first: chunks.next() } : { chunks };
    opened.first?.catch(() => undefined); // thrown when the reader gets there
    this.#opened.push(opened);
    this.#next = null;
    this.#openedBytes += reader.lengthBytes;
    return opened;
  }
}
