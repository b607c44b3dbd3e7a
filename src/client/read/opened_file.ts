/**
 * A file open for reading: as a stream, or at positions.
 * @module
 */
import { Readable } from "node:stream";
import { isRockpoolError, RockpoolError } from "../../common/errors.ts";
import { invariant } from "../../common/invariant.ts";
import { checkedRange } from "../checked_options.ts";
import { type ClientContext, throwIfAborted } from "../context.ts";
import type { FileStatus, ReadType } from "../file_status.ts";
import type { Signal } from "../ports.ts";
import { BlockReader } from "./block_read.ts";
import { BlockSequence, type ReaderAt } from "./block_sequence.ts";

export type ReadRange = {
  /** First byte; 0 when left out. */
  readonly startBytes?: number;
  /** Number of bytes; default: to the end of the file. A range may extend past the end. */
  readonly lengthBytes?: number;
  /**
   * Whether the memory of a chunk may be used again once the caller asks for the next one; default:
   * false. New memory for each would cost as much as reading it.
   */
  readonly reusesMemory?: boolean;
  readonly signal?: AbortSignal;
};

/** A checked range within the version that is read. */
type Bounds = { readonly status: FileStatus; readonly start: number; readonly end: number };

const isSameVersion = (a: FileStatus, b: FileStatus) => a.id === b.id && a.revision === b.revision;

const changedMeanwhile = (path: string) =>
  new RockpoolError(
    "OUT_OF_RANGE",
    `${path} was changed in its under store since this read began`,
    "Open the file again to read what is there now",
  );

/**
 * Made by `FileSystem.openFile`. Nothing stays open between reads. All its data comes from one
 * version of the file.
 */
export class OpenedFile {
  #status: FileStatus;
  readonly #context: ClientContext;
  readonly #readType: ReadType;
  readonly #look: ((signal: Signal) => Promise<FileStatus>) | null;
  #hasGiven = false;

  /** @param look fetches the file's status again */
  constructor(
    context: ClientContext,
    status: FileStatus,
    readType: ReadType,
    look: ((signal: Signal) => Promise<FileStatus>) | null = null,
  ) {
    this.#status = status;
    this.#context = context;
    this.#readType = readType;
    this.#look = look;
  }

  /**
   * Changes once if the file was changed in its under store before a first read of the whole file.
   */
  get status(): FileStatus {
    return this.#status;
  }

  get lengthBytes(): number {
    return this.status.lengthBytes;
  }

  /**
   * The bytes as a stream. Destroying it or aborting the signal also ends the read at the worker.
   */
  stream(range: ReadRange = {}): Readable {
    const { signal } = range;
    throwIfAborted(signal ?? null);
    const aborter = new AbortController();
    const passOn = () => aborter.abort(signal?.reason);
    signal?.addEventListener("abort", passOn);
    const chunks = this.chunks({ ...range, reusesMemory: false, signal: aborter.signal });
    const readable = Readable.from(chunks, { objectMode: false, highWaterMark: 1024 * 1024 });
    readable.once("close", () => {
      signal?.removeEventListener("abort", passOn);
      // Only its signal can end a generator that waits for a worker.
      aborter.abort(new Error("the stream was closed"));
    });
    return readable;
  }

  /**
   * The bytes in order, in the chunks that the workers send.
   * @throws RockpoolError OUT_OF_RANGE when the file was replaced, or changed in its under store,
   * after it was opened, and the old bytes are gone
   */
  async *chunks(range: ReadRange = {}): AsyncGenerator<Uint8Array, void, undefined> {
    const { startBytes = 0, lengthBytes, signal = null } = range;
    const isWhole = startBytes === 0 && lengthBytes === undefined;
    try {
      yield* this.#given(this.#bounds(range), range);
    } catch (error) {
      // A restart is allowed only if no byte of the old version was returned.
      const mayBeginAnew = isWhole && !this.#hasGiven && this.#look !== null;
      if (!mayBeginAnew || !isRockpoolError(error, "OUT_OF_RANGE")) throw error;
      const now = await this.#look(signal);
      // Other readers of this object may have got bytes meanwhile.
      if (!this.#hasGiven) this.#status = now;
      else if (!isSameVersion(now, this.#status)) throw error;
      yield* this.#given(this.#bounds(range), range);
    }
  }

  async *#given(
    { status, start, end }: Bounds,
    range: ReadRange,
    mayPause = true,
  ): AsyncGenerator<Uint8Array, void, undefined> {
    const { signal = null, reusesMemory = false } = range;
    if (start >= end) return;
    throwIfAborted(signal);
    const readerAt: ReaderAt = (at, signal) =>
      this.#blockAt(status, at, end, { signal, reusesMemory, mayPause });
    const isInOneBlock = (start % status.blockSizeBytes) + (end - start) <= status.blockSizeBytes;
    const chunks = isInOneBlock
      ? readerAt(start, signal).read()
      : new BlockSequence(readerAt, start, end).read(signal);
    for await (const bytes of chunks) {
      if (!isSameVersion(status, this.#status)) throw changedMeanwhile(status.path);
      this.#hasGiven = true;
      yield bytes;
    }
  }

  /**
   * Reads at a position.
   * @returns the bytes; fewer than requested only at the end of the file
   */
  async readAt(
    positionBytes: number,
    lengthBytes: number,
    options: { readonly signal?: AbortSignal } = {},
  ): Promise<Uint8Array> {
    const range = Object.assign({}, options, {
      startBytes: positionBytes,
      lengthBytes,
      reusesMemory: true,
    });
    const bounds = this.#bounds(range);
    return this.#context.readTurns.of(this.#status.mountId).run(async () => {
      const into = new Uint8Array(Math.max(0, bounds.end - bounds.start));
      let filled = 0;
      for await (const bytes of this.#given(bounds, range, false)) {
        into.set(bytes, filled);
        filled += bytes.length;
      }
      invariant(filled === into.length, "a read returns all bytes of its range, or fails");
      return into;
    }, options.signal);
  }

  /** All bytes of a small file. Unlike `readAt`, it mostly needs no copy. */
  async readWhole(): Promise<Uint8Array> {
    const status = this.#status;
    if (status.blocks.length !== 1) return this.readAt(0, status.lengthBytes);
    const how = { signal: null, reusesMemory: false, mayPause: false };
    const reader = this.#blockAt(status, 0, status.lengthBytes, how);
    this.#hasGiven = true;
    const chunks = await this.#context.readTurns.of(status.mountId).run(() => reader.readAll());
    return chunks.length === 1 ? (chunks[0] as Uint8Array) : Buffer.concat(chunks);
  }

  #bounds(range: ReadRange): Bounds {
    const status = this.#status;
    const { startBytes: start = 0, lengthBytes = Number.MAX_SAFE_INTEGER } = checkedRange(range);
    const isLength = Number.isInteger(lengthBytes) || lengthBytes === Infinity;
    if (!Number.isSafeInteger(start) || start < 0 || !isLength || lengthBytes < 0)
      throw new RockpoolError(
        "INVALID_ARGUMENT",
        `Cannot read ${lengthBytes} bytes at ${start} of ${status.path}`,
        "Give a position and a length that are whole numbers from 0 on",
      );
    return { status, start, end: Math.min(start + lengthBytes, status.lengthBytes) };
  }

  #blockAt(
    status: FileStatus,
    at: number,
    end: number,
    how: { readonly signal: Signal; readonly reusesMemory: boolean; readonly mayPause: boolean },
  ) {
    const { path, blockSizeBytes, lengthBytes: fileLengthBytes, blocks } = status;
    const index = Math.floor(at / blockSizeBytes);
    const block = blocks[index];
    if (block === undefined)
      throw new RockpoolError(
        "INTERNAL",
        `The masters name no block for byte ${at} of ${path}`,
        "Reload the file's metadata",
      );
    const blockStart = index * blockSizeBytes;
    const blockLengthBytes = Math.min(blockSizeBytes, fileLengthBytes - blockStart);
    const lengthBytes = Math.min(end, blockStart + blockLengthBytes) - at;
    const range = { id: block.id, blockLengthBytes, startBytes: at - blockStart, lengthBytes };
    const options = { readType: this.#readType, ...how };
    return new BlockReader(this.#context, status, range, options);
  }
}
