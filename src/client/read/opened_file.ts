/**
 * A file open for reading: as a stream, or at positions.
 * @module
 */

import { Readable } from "node:stream";
import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import { invariant } from "../../base/common/invariant.ts";
import { copyBytes } from "../../base/kernels/copy_bytes.ts";
import { throwIfAborted } from "../../base/world/waiting.ts";
import { copyAndRelease, type Payload, releaseAll } from "../../data_plane/payload.ts";
import { checkedRange } from "../checked_options.ts";
import type { ClientContext } from "../context.ts";
import type { FileStatus, ReadType } from "../file_status.ts";
import type { Signal } from "../ports.ts";
import { BlockReader, type BlockReadOptions } from "./block_read.ts";
import { BlockSequence, type ReaderAt } from "./block_sequence.ts";
import type { Chunks } from "./buffered_chunks.ts";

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

type RangeAt = ReadRange & {
  /** With the last byte. A worker ends its stream only when it has cached what it has fetched. */
  readonly endsEarly?: boolean;
  /** The file is one of many that are read whole, so it is fetched by few, long requests. */
  readonly isScan?: boolean;
};

/** A checked range within the version that is read. */
type Bounds = { readonly status: FileStatus; readonly start: number; readonly end: number };

const isSameVersion = (a: FileStatus, b: FileStatus) => a.id === b.id && a.revision === b.revision;

const COPYING_SLICE = { value: Uint8Array.prototype.slice, writable: true, configurable: true };

/**
 * Programs use results as Buffers, and as the declared Uint8Arrays. Those differ only in `slice`,
 * which for a Buffer would share memory that the next chunk may overwrite.
 */
const withCopyingSlice = (bytes: Buffer): Uint8Array =>
  Object.defineProperty(bytes, "slice", COPYING_SLICE);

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
  #readType: ReadType | undefined;
  readonly #look: ((signal: Signal) => Promise<FileStatus>) | null;
  #hasGiven = false;

  /**
   * @param readType left out: the default for its path
   * @param look fetches the file's status again
   */
  constructor(
    context: ClientContext,
    status: FileStatus,
    readType: ReadType | undefined,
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
    let memory: Buffer | undefined;
    for await (const payload of this.payloads(range)) {
      const { length } = payload;
      if (range.reusesMemory !== true || !memory || memory.length < length)
        memory = Buffer.allocUnsafeSlow(length);
      copyBytes(payload.bytes, memory);
      payload.release();
      yield withCopyingSlice(memory.subarray(0, length));
    }
  }

  /** @internal As `chunks`, in buffers of the pool. The consumer releases each. */
  async *payloads(range: RangeAt = {}): Chunks {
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

  async *#given({ status, start, end }: Bounds, range: RangeAt, mayPause = true): Chunks {
    const { signal = null, isScan } = range;
    if (start >= end) return;
    throwIfAborted(signal);
    this.#readType ??= await this.#context.readTypeAt(status.path, signal);
    const how = { readType: this.#readType, mayPause, isScan };
    const readerAt: ReaderAt = (at, signal) =>
      this.#blockAt(status, at, end, { signal, isFirst: at === start && !this.#hasGiven, ...how });
    const isInOneBlock = (start % status.blockSizeBytes) + (end - start) <= status.blockSizeBytes;
    const chunks = isInOneBlock
      ? readerAt(start, signal).read()
      : new BlockSequence(readerAt, start, end).read(signal);
    for await (const chunk of chunks) {
      if (!isSameVersion(status, this.#status)) {
        chunk.release();
        throw changedMeanwhile(status.path);
      }
      this.#hasGiven = true;
      yield chunk;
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
    const range = Object.assign({}, options, { startBytes: positionBytes, lengthBytes });
    const bounds = this.#bounds(range);
    const into = new Uint8Array(Math.max(0, bounds.end - bounds.start));
    const target = Buffer.from(into.buffer);
    await this.#readRange(bounds, range, (chunk, at) => {
      copyBytes(chunk.bytes, target, at);
      chunk.release();
    });
    return into;
  }

  /**
   * @internal As `readAt`, in buffers of the pool, which the caller releases. It does not wait
   * until the worker has cached a part of a file.
   */
  async payloadsAt(startBytes: number, lengthBytes: number): Promise<Payload[]> {
    const range = { startBytes, lengthBytes, endsEarly: lengthBytes < this.lengthBytes };
    const chunks: Payload[] = [];
    try {
      await this.#readRange(this.#bounds(range), range, (chunk) => chunks.push(chunk));
      return chunks;
    } catch (error) {
      releaseAll(chunks);
      throw error;
    }
  }

  /** All bytes of a small file. */
  async readWhole(): Promise<Uint8Array> {
    return withCopyingSlice(copyAndRelease(await this.payloadsAt(0, this.lengthBytes)));
  }

  /** @param take gets each chunk with its position in the range, and releases it */
  #readRange(bounds: Bounds, range: RangeAt, take: (chunk: Payload, at: number) => void) {
    const { status, start, end } = bounds;
    const isCached = status.blocks[Math.floor(start / status.blockSizeBytes)]?.locations.length;
    // The file of a leased directory is one of many, so its reader does not wait either.
    const endsEarly = status.isLeased === true || (range.endsEarly === true && !isCached);
    const read = async () => {
      let at = 0;
      for await (const chunk of this.#given(bounds, range, false)) {
        take(chunk, at);
        at += chunk.length;
        if (at === end - start && endsEarly) break;
      }
      invariant(at === Math.max(0, end - start), "a read gives all bytes of its range, or fails");
    };
    // Reads that wait for a store must not take the slots of those that do not.
    return this.#context.readSlots.run(isCached ? null : status.mountId, read, range.signal);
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

  #blockAt(status: FileStatus, at: number, end: number, how: BlockReadOptions) {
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
    return new BlockReader(this.#context, status, range, how);
  }
}
