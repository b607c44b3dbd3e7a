/**
 * Reads one version of a file at any position, fast from front to back.
 *
 * Small files are fetched whole. Of others, a read that continues the one before opens a stream, in
 * which the worker sends ahead. The kernel reads ahead with several requests at once, which may
 * come in another order, so some of what was read is kept for a while.
 * @module
 */

import type { OpenedFile } from "../../client/read/opened_file.ts";
import { SMALL_FILE_BYTES } from "../../common/limits.ts";
import type { SavedScratch } from "../recovery/rows.ts";
import { type ReadBudget, ReadBudgets } from "./read_budget.ts";
import { Scratch, type Spool } from "./scratch.ts";

const MiB = 1024 * 1024;
/** A read this far behind the stream's end waits for it, instead of asking a worker itself. */
const AHEAD_BYTES_MAX = 8 * MiB;
/** Bytes before the last read that a stream keeps. */
const BEHIND_BYTES = 8 * MiB;
/** Also counts what the worker has sent ahead. */
const STREAM_BYTES = BEHIND_BYTES + 4 * MiB;

type Piece = { readonly startBytes: number; readonly bytes: Uint8Array };

/** The bytes from a position on, as far as they have been asked for. */
class Stream {
  readonly startBytes: number;
  readonly #chunks: AsyncGenerator<Uint8Array, void, undefined>;
  readonly #aborter = new AbortController();
  #pieces: Piece[] = [];
  #endBytes: number;
  #pending: Promise<void> | null = null;

  constructor(file: OpenedFile, startBytes: number) {
    this.startBytes = startBytes;
    this.#endBytes = startBytes;
    this.#chunks = file.chunks({ startBytes, signal: this.#aborter.signal });
  }

  get isWaiting(): boolean {
    return this.#pending !== null;
  }

  covers(offsetBytes: number): boolean {
    const first = this.#pieces[0]?.startBytes ?? this.#endBytes;
    return offsetBytes >= first && offsetBytes <= this.#endBytes + AHEAD_BYTES_MAX;
  }

  /** Null when others have read on so far that the bytes are no longer here. */
  async read(offsetBytes: number, endBytes: number): Promise<readonly Uint8Array[] | null> {
    while (this.#endBytes < endBytes) {
      this.#pending ??= this.#fetch().finally(() => {
        this.#pending = null;
      });
      await this.#pending;
    }
    if ((this.#pieces[0]?.startBytes ?? Number.POSITIVE_INFINITY) > offsetBytes) return null;
    const found = this.#pieces.flatMap(({ startBytes, bytes }) => {
      const from = Math.max(0, offsetBytes - startBytes);
      const to = Math.min(bytes.length, endBytes - startBytes);
      return from < to ? [bytes.subarray(from, to)] : [];
    });
    this.#dropBefore(endBytes - BEHIND_BYTES);
    return found;
  }

  async #fetch(): Promise<void> {
    const { value, done } = await this.#chunks.next();
    if (done === true || value === undefined) throw new Error("A stream ended before its file");
    this.#pieces.push({ startBytes: this.#endBytes, bytes: value });
    this.#endBytes += value.length;
  }

  #dropBefore(positionBytes: number): void {
    const kept = this.#pieces.findIndex(
      ({ startBytes, bytes }) => startBytes + bytes.length > positionBytes,
    );
    if (kept > 0) this.#pieces = this.#pieces.slice(kept);
  }

  close(): void {
    this.#aborter.abort(new Error("the file was closed"));
    // The signal does not reach a generator that nobody asks, and it may hold a block's file open.
    this.#chunks.return().catch(() => undefined);
  }
}

export class VersionReader {
  readonly #file: OpenedFile;
  readonly #budget: ReadBudget;
  #whole: Promise<Uint8Array> | null = null;
  #stream: Stream | null = null;
  /** The bytes of a version that the cluster does not keep. */
  #kept: Scratch | null = null;
  /** Where the last read without a stream ended. */
  #lastEndBytes = -1;

  /** @param budgets those of the mount, for a reader that may stay open */
  constructor(file: OpenedFile, budgets = new ReadBudgets()) {
    this.#budget = file.lengthBytes <= SMALL_FILE_BYTES ? budgets.smallFiles : budgets.streams;
    this.#file = file;
  }

  get lengthBytes(): number {
    return this.#file.lengthBytes;
  }

  get isReading(): boolean {
    return this.#stream?.isWaiting === true;
  }

  get isKept(): boolean {
    return this.#kept !== null;
  }

  /** Brings all bytes to this host, so that the cluster's file can be replaced. */
  async keep(spool: Spool): Promise<void> {
    if (this.#kept !== null) return;
    const scratch = new Scratch(spool);
    try {
      await scratch.load(this.#file, this.lengthBytes);
    } catch (error) {
      await scratch.close();
      throw error;
    }
    this.#kept = scratch;
  }

  saveKept(): SavedScratch | null {
    return this.#kept?.save() ?? null;
  }

  async restoreKept(spool: Spool, saved: SavedScratch): Promise<void> {
    const scratch = new Scratch(spool);
    await scratch.restore(saved);
    this.#kept = scratch;
  }

  /** Fetches a small file before the first read asks for it. */
  async prefetch(): Promise<void> {
    if (this.lengthBytes > 0 && this.lengthBytes <= SMALL_FILE_BYTES) await this.#fetchWhole();
  }

  #fetchWhole(): Promise<Uint8Array> {
    if (!this.#budget.use(this, this.lengthBytes)) return this.#file.readWhole();
    this.#whole ??= this.#file.readWhole().catch((error: unknown) => {
      this.#whole = null;
      throw error;
    });
    return this.#whole;
  }

  /** Fewer bytes only at the end of the file. @throws RockpoolError of the client */
  async read(offsetBytes: number, lengthBytes: number): Promise<readonly Uint8Array[]> {
    const endBytes = Math.min(offsetBytes + lengthBytes, this.lengthBytes);
    if (offsetBytes >= endBytes) return [];
    if (this.isKept) return this.#readKept(offsetBytes, lengthBytes);
    if (this.lengthBytes <= SMALL_FILE_BYTES && this.#budget.use(this, this.lengthBytes))
      return [(await this.#fetchWhole()).subarray(offsetBytes, endBytes)];
    const continues =
      offsetBytes >= this.#lastEndBytes && offsetBytes <= this.#lastEndBytes + SMALL_FILE_BYTES;
    const isCovered = this.#stream?.covers(offsetBytes) === true;
    const isSequential = isCovered || (this.#lastEndBytes >= 0 && continues);
    if (isSequential && this.#budget.use(this, STREAM_BYTES) && !isCovered) {
      this.#stream?.close();
      this.#stream = new Stream(this.#file, offsetBytes);
    }
    const found = await this.#readStream(offsetBytes, endBytes);
    if (found !== null) return found;
    if (this.isKept) return this.#readKept(offsetBytes, lengthBytes); // since the stream was asked
    this.#lastEndBytes = endBytes;
    return [await this.#file.readAt(offsetBytes, endBytes - offsetBytes)];
  }

  async #readKept(offsetBytes: number, lengthBytes: number): Promise<readonly Uint8Array[]> {
    return this.#kept === null ? [] : [await this.#kept.read(offsetBytes, lengthBytes)];
  }

  /** Null when the stream does not have the bytes, or has failed. */
  async #readStream(offsetBytes: number, endBytes: number): Promise<readonly Uint8Array[] | null> {
    const stream = this.#stream;
    if (stream?.covers(offsetBytes) !== true) return null;
    try {
      return await stream.read(offsetBytes, endBytes);
    } catch {
      // The read by itself that follows asks all workers, and reports what is wrong.
      if (this.#stream === stream) this.#stream = null;
      return null;
    }
  }

  dropBuffer(): void {
    this.#stream?.close();
    this.#stream = null;
    this.#whole = null;
    this.#budget.release(this);
  }

  close(): void {
    this.dropBuffer();
    void this.#kept?.close();
    this.#kept = null;
  }
}
