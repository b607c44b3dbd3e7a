/**
 * Reads consecutive blocks, and opens the following ones ahead, since they come from other workers.
 *
 * A block that is opened ahead holds one stream's window in this process. Its worker fetches the
 * rest into its cache meanwhile. The distance grows with the bytes that the reader has taken, so a
 * reader that stops early wastes little.
 *
 * With data threads, the next blocks are also received, each by a connection of its own. That takes
 * memory, so it follows the reader's rate: where more connections help, the rate rises and allows
 * more of them.
 * @module
 */

import { setMaxListeners } from "node:events";
import { LONG_CHUNK_BYTES } from "../../base/common/limits.ts";
import { throwIfAborted } from "../../base/world/waiting.ts";
import type { Signal } from "../ports.ts";
import type { BlockReader } from "./block_read.ts";
import type { Chunks } from "./buffered_chunks.ts";
import { BufferedChunks } from "./buffered_chunks.ts";

const GROWTH = 4;
const AHEAD_BYTES_MAX = 128 * 1024 * 1024;
const AHEAD_BLOCKS_MAX = 12;
/** At most so much of a block is received ahead: all of one of the default size. */
const THREAD_BYTES = 64 * 1024 * 1024;
/** The blocks ahead hold what the reader takes in this time. */
const LEAD_MS = 200;

/** The reader of the bytes from a position of the file to the end of their block or range. */
export type ReaderAt = (positionBytes: number, signal: Signal) => BlockReader;

export class BlockSequence {
  readonly #readerAt: ReaderAt;
  readonly #startBytes: number;
  readonly #endBytes: number;
  readonly #aborter = new AbortController();
  /** The block that is being read, and those ahead of it. */
  readonly #opened: BufferedChunks[] = [];
  /** Those of them that are received in parallel, until the reader gets there. */
  readonly #parallel = new Set<BufferedChunks>();
  #next: BlockReader | null = null;
  #openedBytes: number;
  #positionBytes: number;
  /** The starts of the previous block and of this one. The rate is that since the first. */
  readonly #marks: { readonly atMs: number; readonly positionBytes: number }[] = [];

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
        const chunks = this.#opened[0] ?? this.#open(this.#nextReader());
        this.#enter(chunks);
        for (let next = await chunks.next(); !next.done; next = await chunks.next()) {
          this.#positionBytes += next.value.length;
          yield next.value;
          this.#openAhead();
        }
        this.#opened.shift();
      }
    } finally {
      signal?.removeEventListener("abort", passOn);
      if (this.#opened.length > 0) this.#aborter.abort(new Error("the read has ended"));
      for (const chunks of this.#opened) chunks.close();
    }
  }

  #nextReader(): BlockReader {
    this.#next ??= this.#readerAt(this.#openedBytes, this.#aborter.signal);
    return this.#next;
  }

  #enter(chunks: BufferedChunks): void {
    if (this.#parallel.delete(chunks)) chunks.keepUpTo(0);
    this.#marks.push({ atMs: performance.now(), positionBytes: this.#positionBytes });
    if (this.#marks.length > 2) this.#marks.shift();
  }

  /** Divides the bytes that the reader's rate allows, nearest block first. @returns the rest */
  #divideLead(): number {
    const [{ atMs = 0, positionBytes = 0 } = {}] = this.#marks;
    const bytesPerMs =
      (this.#positionBytes - positionBytes) / Math.max(1, performance.now() - atMs);
    let leftBytes = LEAD_MS * bytesPerMs - (this.#opened[0]?.bufferedBytes ?? 0);
    for (const chunks of this.#parallel) {
      const bytes = Math.max(0, Math.min(leftBytes, THREAD_BYTES));
      chunks.keepUpTo(bytes);
      leftBytes -= Math.max(bytes, chunks.bufferedBytes);
    }
    return leftBytes;
  }

  #openAhead(): void {
    const earnedBytes = GROWTH * (this.#positionBytes - this.#startBytes);
    let leadBytes = this.#divideLead();
    while (this.#openedBytes < this.#endBytes && this.#opened.length <= AHEAD_BLOCKS_MAX) {
      const distanceBytes = this.#openedBytes - this.#positionBytes;
      if (distanceBytes >= earnedBytes) return;
      const reader = this.#nextReader();
      if (distanceBytes + reader.lengthBytes > earnedBytes) return;
      const { gainsByOwnThread } = reader;
      const isParallel = gainsByOwnThread && leadBytes >= LONG_CHUNK_BYTES;
      if (!isParallel && distanceBytes >= AHEAD_BYTES_MAX) return;
      const isBegun = isParallel || reader.gainsByStartingEarly;
      if (isBegun ? !reader.reserveWindow() : gainsByOwnThread) return;
      const chunks = this.#open(reader);
      if (isBegun) chunks.begin();
      if (gainsByOwnThread) this.#parallel.add(chunks);
      leadBytes = this.#divideLead();
    }
  }

  #open(reader: BlockReader): BufferedChunks {
    const opened = new BufferedChunks(reader.read());
    this.#opened.push(opened);
    this.#next = null;
    this.#openedBytes += reader.lengthBytes;
    return opened;
  }
}
