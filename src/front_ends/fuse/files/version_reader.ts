/**
 * Reads one version of a file at any position, fast from front to back.
 *
 * Small files are fetched whole. Of others, a run of reads (`ReadRun`) opens a stream, in which
 * the worker sends ahead. The kernel reads ahead with several requests at once, which may come in
 * another order, so some of what was read is kept for a while.
 * @module
 */

import { SMALL_FILE_BYTES } from "../../../base/common/limits.ts";
import { copyOf } from "../../../base/kernels/copy_bytes.ts";
import type { Chunks } from "../../../client/read/buffered_chunks.ts";
import type { OpenedFile } from "../../../client/read/opened_file.ts";
import { type Prediction, ReadRun } from "../../../client/read/read_patterns.ts";
import { copyAndRelease, Payload, releaseAll, sliceAll } from "../../../data_plane/payload.ts";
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

type Piece = { readonly startBytes: number; readonly payload: Payload; servedBytes: number };

/** The bytes from a position on, as far as they have been asked for. */
class Stream {
  readonly startBytes: number;
  readonly #chunks: Chunks;
  readonly #aborter = new AbortController();
  readonly #pieces: Piece[] = [];
  #endBytes: number;
  #pending: Promise<void> | null = null;

  constructor(file: OpenedFile, startBytes: number, isScan = false) {
    this.startBytes = startBytes;
    this.#endBytes = startBytes;
    this.#chunks = file.payloads({ startBytes, isScan, signal: this.#aborter.signal });
  }

  get isWaiting(): boolean {
    return this.#pending !== null;
  }

  covers(offsetBytes: number): boolean {
    const first = this.#pieces[0]?.startBytes ?? this.#endBytes;
    return offsetBytes >= first && offsetBytes <= this.#endBytes + AHEAD_BYTES_MAX;
  }

  async reach(endBytes: number): Promise<void> {
    while (this.#endBytes < endBytes) {
      this.#pending ??= this.#fetch().finally(() => {
        this.#pending = null;
      });
      await this.#pending;
    }
  }

  /** Null when others have read on so far that the bytes are no longer here. */
  async read(offsetBytes: number, endBytes: number): Promise<readonly Payload[] | null> {
    if (this.#endBytes < endBytes) await this.reach(endBytes);
    const first = this.#pieces[0]?.startBytes ?? Infinity;
    if (first > offsetBytes) return null;
    const payloads = this.#pieces.map(({ payload }) => payload);
    const found = sliceAll(payloads, offsetBytes - first, endBytes - first);
    this.#noteServed(offsetBytes, endBytes);
    return found;
  }

  /** The kernel keeps what it has got. So a piece is dropped early, while its memory is hot. */
  #noteServed(offsetBytes: number, endBytes: number): void {
    let keptBytes = endBytes - BEHIND_BYTES;
    for (const piece of this.#pieces) {
      const { startBytes, payload } = piece;
      const end = startBytes + payload.length;
      piece.servedBytes += Math.max(0, Math.min(end, endBytes) - Math.max(startBytes, offsetBytes));
      const isFirst = piece === this.#pieces[0] || startBytes <= keptBytes;
      if (isFirst && piece.servedBytes >= payload.length) keptBytes = Math.max(keptBytes, end);
    }
    this.#dropBefore(Math.min(keptBytes, endBytes));
  }

  async #fetch(): Promise<void> {
    const { value, done } = await this.#chunks.next();
    if (done === true || value === undefined) throw new Error("A stream ended before its file");
    this.#pieces.push({ startBytes: this.#endBytes, payload: value, servedBytes: 0 });
    this.#endBytes += value.length;
    if (this.#aborter.signal.aborted) this.#dropBefore(Infinity);
  }

  #dropBefore(positionBytes: number): void {
    const endOf = ({ startBytes, payload }: Piece) => startBytes + payload.length;
    while (this.#pieces[0] !== undefined && endOf(this.#pieces[0]) <= positionBytes)
      this.#pieces.shift()?.payload.release();
  }

  close(): void {
    this.#aborter.abort(new Error("the file was closed"));
    this.#dropBefore(Infinity);
    // The signal does not reach a generator that nobody asks, and it may hold a block's file open.
    this.#chunks.return().catch(() => undefined);
  }
}

export class VersionReader {
  readonly #file: OpenedFile;
  readonly #budget: ReadBudget;
  #run = new ReadRun();
  #expectsScan = false;
  #whole: Promise<readonly Payload[]> | null = null;
  /** A header or footer, for the first read. */
  #predicted: { readonly startBytes: number; readonly bytes: Uint8Array } | null = null;
  #stream: Stream | null = null;
  /** The bytes of a version that the cluster does not keep. */
  #kept: Scratch | null = null;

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
    if (this.lengthBytes === 0 || this.lengthBytes > SMALL_FILE_BYTES) return;
    if (this.#budget.use(this, this.lengthBytes)) await this.#fetchWhole();
    else releaseAll(await this.#file.payloadsAt(0, this.lengthBytes));
  }

  /** Fetches the predicted first bytes of a large file. @returns false if memory is short */
  async prefetchPredicted(prediction: Prediction): Promise<boolean> {
    this.#run = new ReadRun(prediction);
    if (prediction.kind === "part") {
      const { startBytes, lengthBytes } = prediction;
      const bytes = copyAndRelease(await this.#file.payloadsAt(startBytes, lengthBytes));
      this.#predicted = { startBytes, bytes };
      return true;
    }
    if (!this.#budget.use(this, STREAM_BYTES)) return false;
    this.#stream?.close();
    this.#stream = new Stream(this.#file, 0, true);
    await this.#stream.reach(1);
    return true;
  }

  /** Lets the first read begin a scan, if it is at the start of the file. */
  expectScan(): void {
    this.#expectsScan = true;
  }

  /** The reader must have its share of the budget. */
  #fetchWhole(): Promise<readonly Payload[]> {
    if (this.#whole !== null) return this.#whole;
    const whole = this.#file.payloadsAt(0, this.lengthBytes);
    whole.catch(() => {
      if (this.#whole === whole) this.#whole = null;
    });
    this.#whole = whole;
    return whole;
  }

  /** As `readPayloads`, in memory that stays the caller's. */
  async read(offsetBytes: number, lengthBytes: number): Promise<readonly Uint8Array[]> {
    const pieces = await this.readPayloads(offsetBytes, lengthBytes);
    const copies = pieces.map(({ bytes }) => copyOf(bytes));
    releaseAll(pieces);
    return copies;
  }

  /** Fewer bytes only at the end of the file. @throws RockpoolError of the client */
  async readPayloads(offsetBytes: number, lengthBytes: number): Promise<readonly Payload[]> {
    const endBytes = Math.min(offsetBytes + lengthBytes, this.lengthBytes);
    if (offsetBytes >= endBytes) return [];
    if (this.isKept) return this.#readKept(offsetBytes, lengthBytes);
    if (this.lengthBytes <= SMALL_FILE_BYTES && this.#budget.use(this, this.lengthBytes))
      return sliceAll(await this.#fetchWhole(), offsetBytes, endBytes);
    const isCovered = this.#stream?.covers(offsetBytes) === true;
    const isScan = this.#expectsScan && offsetBytes === 0;
    this.#expectsScan = false;
    const isSequential = this.#run.noteRead(offsetBytes, endBytes) || isCovered || isScan;
    if (isSequential && this.#budget.use(this, STREAM_BYTES) && !isCovered) {
      this.#stream?.close();
      this.#stream = new Stream(this.#file, offsetBytes, isScan);
    }
    const found = await this.#readStream(offsetBytes, endBytes);
    if (found !== null) return found;
    if (this.isKept) return this.#readKept(offsetBytes, lengthBytes); // since the stream was asked
    return this.#readAlone(offsetBytes, endBytes);
  }

  async #readAlone(offsetBytes: number, endBytes: number): Promise<readonly Payload[]> {
    const { startBytes = Infinity, bytes } = this.#predicted ?? {};
    this.#predicted = null;
    const [from, to] = [offsetBytes - startBytes, endBytes - startBytes];
    if (bytes !== undefined && from >= 0 && to <= bytes.length)
      return [Payload.of(bytes.subarray(from, to))];
    return this.#file.payloadsAt(offsetBytes, endBytes - offsetBytes);
  }

  async #readKept(offsetBytes: number, lengthBytes: number): Promise<readonly Payload[]> {
    return this.#kept === null ? [] : [Payload.of(await this.#kept.read(offsetBytes, lengthBytes))];
  }

  /** Null when the stream does not have the bytes, or has failed. */
  async #readStream(offsetBytes: number, endBytes: number): Promise<readonly Payload[] | null> {
    const stream = this.#stream;
    if (stream?.covers(offsetBytes) !== true) return null;
    try {
      return await stream.read(offsetBytes, endBytes);
    } catch {
      // The read by itself that follows asks all workers, and reports what is wrong.
      stream.close();
      if (this.#stream === stream) this.#stream = null;
      return null;
    }
  }

  dropBuffer(): void {
    this.#stream?.close();
    this.#stream = null;
    // After the reads that wait for it.
    this.#whole?.then(releaseAll, () => undefined);
    this.#whole = null;
    this.#predicted = null;
    this.#budget.release(this);
  }

  close(): void {
    this.dropBuffer();
    void this.#kept?.close();
    this.#kept = null;
  }
}
