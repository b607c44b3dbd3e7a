/**
 * Reads at any position of a file, from a store that gives its bytes as streams.
 *
 * Consecutive reads use one stream. A stream that breaks or ends early is opened again at that
 * position. Each stream requests a window of bytes, and is dropped when the reader jumps elsewhere.
 * So a first window is as long as its read, and they grow while reads are consecutive.
 *
 * Where a stream may go on with another version, bytes are held back until the store has confirmed
 * the version after they arrived.
 * @module
 */

import { open, rm } from "node:fs/promises";
import type { Readable } from "node:stream";
import { isRockpoolError, RockpoolError } from "../base/common/errors.ts";
import { onAbort } from "../base/world/waiting.ts";
import { pauseAfter } from "./attempts.ts";
import type { UfsReader } from "./under_file_system.ts";

const ATTEMPTS_MAX = 4;
const PAUSE_MIN_MS = 20;
const WINDOW_MAX_BYTES = 64 * 1024 * 1024;
const WINDOW_GROWTH = 8;
const PIECE_BYTES = 1024 * 1024;
/** Bytes for each confirmation. The socket's buffers take the next ones meanwhile. */
const HELD_BYTES = 4 * 1024 * 1024;
/** Bytes that are taken from a stream between two pauses of it. */
const BATCH_BYTES = 256 * 1024;
const ENDINGS = ["end", "error", "close"] as const;

export type StreamSource = {
  readonly lengthBytes: number;
  /** Fingerprint in the file's status. */
  readonly fingerprint: string;
  readonly formerFingerprints?: readonly string[];
  readonly lastModifiedMs?: number;
  /**
   * Opens a stream of the bytes from `first` to `end`, which is not included. It may go on beyond
   * `end`.
   */
  readonly open: (first: number, end: number, signal?: AbortSignal) => Promise<Readable>;
  /** A cheaper way for a reader's first read. @returns bytes read; streams bring the rest */
  readonly readInPlace?: (into: Uint8Array, first: number, signal?: AbortSignal) => Promise<number>;
  /** Rejects when the file has changed. Left out by stores whose streams keep to one version. */
  readonly confirm?: () => Promise<void>;
  /** Called when a stream fails at a position. Rejects when another one would fail there, too. */
  readonly diagnose?: (positionBytes: number) => Promise<void>;
  /** Turns an error of a stream into the error that the reader throws. */
  readonly errorOf: (error: unknown) => RockpoolError;
};

type Stream = {
  readonly readable: Readable;
  /** Position of the next byte in the file. */
  positionBytes: number;
  readonly endBytes: number;
  /** Chunks that have arrived and may be handed on; none is empty. */
  ready: Uint8Array[];
};

export class SequentialReader implements UfsReader {
  readonly #source: StreamSource;
  #stream: Stream | null = null;
  #windowBytes = 0;
  /** End of the last read, to recognise consecutive reads. */
  #endedBytes = 0;

  constructor(source: StreamSource) {
    this.#source = source;
  }

  get version(): UfsReader["version"] {
    const { fingerprint, formerFingerprints = [], lengthBytes, lastModifiedMs } = this.#source;
    return {
      fingerprint,
      formerFingerprints,
      lengthBytes,
      ...(lastModifiedMs !== undefined && { lastModifiedMs }),
    };
  }

  async read(into: Uint8Array, positionBytes: number, signal?: AbortSignal): Promise<number> {
    const { readInPlace, lengthBytes } = this.#source;
    const isInside = into.length > 0 && positionBytes + into.length <= lengthBytes;
    const isInPlace = readInPlace !== undefined && isInside && this.#endedBytes === 0;
    const count = isInPlace ? await readInPlace(into, positionBytes, signal) : 0;
    if (count > 0) this.#endedBytes = positionBytes + count;
    if (count === into.length) return count;
    using _ = onAbort(signal, () => this.#drop());
    return count + (await this.#read(into.subarray(count), positionBytes + count, signal));
  }

  async #read(into: Uint8Array, positionBytes: number, signal?: AbortSignal): Promise<number> {
    const { lengthBytes, errorOf } = this.#source;
    const wanted = Math.max(0, Math.min(into.length, lengthBytes - positionBytes));
    const follows = positionBytes === this.#endedBytes;
    const grownBytes = follows ? Math.min(WINDOW_MAX_BYTES, this.#windowBytes * WINDOW_GROWTH) : 0;
    const endBytes = Math.min(lengthBytes, positionBytes + Math.max(wanted, grownBytes));
    let at = 0;
    for (let attempt = 0; at < wanted;)
      try {
        const stream = await this.#streamAt(positionBytes + at, endBytes, signal);
        signal?.throwIfAborted();
        if (stream.ready.length === 0) stream.ready = await this.#receive(stream, wanted - at);
        const count = take(stream, into.subarray(at, wanted));
        if (count === 0)
          throw new Error(`it ended at byte ${positionBytes + at} of ${lengthBytes}`);
        at += count;
        this.#endedBytes = positionBytes + at;
        attempt = 0;
      } catch (error) {
        this.#drop();
        if (signal?.aborted) throw new RockpoolError("CANCELLED", "The read is no longer needed");
        attempt += 1;
        const isFinal = isRockpoolError(error) && error.status !== "UNAVAILABLE";
        if (!isFinal) await this.#source.diagnose?.(positionBytes + at);
        if (isFinal || attempt >= ATTEMPTS_MAX) throw errorOf(error);
        await pauseAfter(attempt, PAUSE_MIN_MS);
      }
    return at;
  }

  async #streamAt(positionBytes: number, endBytes: number, signal?: AbortSignal): Promise<Stream> {
    const current = this.#stream;
    if (current?.positionBytes === positionBytes && positionBytes < current.endBytes)
      return current;
    this.#drop();
    this.#windowBytes = endBytes - positionBytes;
    const readable = await this.#source.open(positionBytes, endBytes, signal);
    readable.on("error", () => {}); // the next read finds it broken
    this.#stream = { readable, positionBytes, endBytes, ready: [] };
    return this.#stream;
  }

  /** The next chunks; none at the end. @throws Error when the stream breaks */
  async #receive(
    { readable, positionBytes, endBytes }: Stream,
    wantedBytes: number,
  ): Promise<Uint8Array[]> {
    const { confirm } = this.#source;
    if (confirm === undefined) return nextChunks(readable, Math.min(BATCH_BYTES, wantedBytes));
    const chunks = await nextChunks(readable, Math.min(HELD_BYTES, endBytes - positionBytes));
    await confirm();
    return chunks;
  }

  #drop(): void {
    const stream = this.#stream;
    this.#stream = null;
    if (stream === null) return;
    // Reading a stream to its end lets its connection be used again.
    if (stream.positionBytes === stream.endBytes) stream.readable.resume();
    else stream.readable.destroy();
  }

  async close(): Promise<void> {
    this.#drop();
  }
}

/** Copies a file into a new local one, which is removed again after an error. Closes the reader. */
export async function copyToFile(
  reader: UfsReader,
  lengthBytes: number,
  localPath: string,
): Promise<void> {
  let isWhole = false;
  try {
    const file = await open(localPath, "wx");
    try {
      const piece = Buffer.allocUnsafe(PIECE_BYTES);
      for (let at = 0; at < lengthBytes;) {
        const count = await reader.read(piece, at);
        await file.writeFile(piece.subarray(0, count));
        at += count;
      }
      isWhole = true;
    } finally {
      await file.close();
      if (!isWhole) await rm(localPath, { force: true });
    }
  } finally {
    await reader.close();
  }
}

/** Copies some of the bytes that are ready. @returns their number */
function take(stream: Stream, into: Uint8Array): number {
  const chunk = stream.ready.shift() ?? new Uint8Array();
  const count = Math.min(into.length, chunk.length);
  into.set(chunk.subarray(0, count));
  if (count < chunk.length) stream.ready.unshift(chunk.subarray(count));
  stream.positionBytes += count;
  return count;
}

/**
 * At least so many bytes of a stream, or those before it ends or breaks. They are taken as they
 * flow, since `read` would copy them into one buffer.
 */
function nextChunks(readable: Readable, leastBytes: number): Promise<Uint8Array[]> {
  return new Promise((resolve, reject) => {
    const chunks: Uint8Array[] = [];
    let bytes = 0;
    const onData = (chunk: Uint8Array) => {
      if (chunk.length > 0) chunks.push(chunk);
      bytes += chunk.length;
      if (bytes >= leastBytes) settle();
    };
    const settle = () => {
      readable.pause().off("data", onData);
      for (const name of ENDINGS) readable.off(name, settle);
      // After some chunks, the next call finds the stream broken.
      if (chunks.length > 0 || readable.readableEnded) resolve(chunks);
      else reject(readable.errored ?? new Error("the connection was closed"));
    };
    if (readable.readableEnded || readable.destroyed) return settle();
    for (const name of ENDINGS) readable.on(name, settle);
    readable.on("data", onData).resume();
  });
}
