/**
 * Reads consecutive blocks, and opens the following ones ahead, since they come from other workers.
 *
 * A block that is opened ahead holds one stream's window in this process. Its worker fetches the
 * rest into its cache meanwhile. The distance grows with the bytes that the reader has taken, so a
 * reader that stops early wastes little. While data threads are idle, the next blocks are received
 * whole, each by a connection of its own.
 * @module
 */

import { setMaxListeners } from "node:events";
import { throwIfAborted } from "../../base/world/waiting.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import type { Signal } from "../ports.ts";
import type { BlockReader } from "./block_read.ts";
import type { Chunks } from "./buffered_chunks.ts";
import { BufferedChunks } from "./buffered_chunks.ts";

const GROWTH = 4;
const AHEAD_BYTES_MAX = 128 * 1024 * 1024;
const AHEAD_BLOCKS_MAX = 12;
/** So much of a block is received ahead: all of one of the default size. */
const THREAD_BYTES = 64 * 1024 * 1024;

/** The reader of the bytes from a position of the file to the end of their block or range. */
export type ReaderAt = (positionBytes: number, signal: Signal) => BlockReader;

export class BlockSequence {
  readonly #readerAt: ReaderAt;
  readonly #startBytes: number;
  readonly #endBytes: number;
  readonly #aborter = new AbortController();
  /** The block that is being read, and those ahead of it. */
  readonly #opened: BufferedChunks[] = [];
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
        const chunks = this.#opened[0] ?? this.#open(this.#nextReader());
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

  #openAhead(): void {
    const earnedBytes = GROWTH * (this.#positionBytes - this.#startBytes);
    const aheadBytesMax = Math.max(AHEAD_BYTES_MAX, dataPlane().threads.length * THREAD_BYTES);
    while (this.#openedBytes < this.#endBytes && this.#opened.length <= AHEAD_BLOCKS_MAX) {
      const distanceBytes = this.#openedBytes - this.#positionBytes;
      if (distanceBytes >= Math.min(earnedBytes, aheadBytesMax)) return;
      const reader = this.#nextReader();
      if (distanceBytes + reader.lengthBytes > earnedBytes) return;
      const isParallel = reader.gainsByOwnThread;
      if (!isParallel && distanceBytes >= AHEAD_BYTES_MAX) return;
      const isBegun = isParallel || reader.gainsByStartingEarly;
      if (isBegun && !reader.reserveWindow()) return;
      const chunks = this.#open(reader);
      if (isBegun) chunks.readAhead(isParallel ? THREAD_BYTES : 0);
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
