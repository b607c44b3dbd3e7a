/**
 * Writes a file as a Node stream. The file is complete when `finish` is emitted.
 *
 * A stream that is destroyed before its last byte leaves no file. After the last byte the file is
 * completed, and that is never interrupted, since the master may have done it already. A stream
 * destroyed during that waits for the outcome and removes nothing. `fate` tells the outcome once
 * the stream is closed.
 * @module
 */
import { addAbortSignal, Writable } from "node:stream";
import { isRockpoolError, RockpoolError } from "../../common/errors.ts";
import { parsePath } from "../../common/path.ts";
import { type ClientContext, quiet, within } from "../context.ts";
import type { FileStatus, WriteType } from "../file_status.ts";
import type { CreatedFile } from "../master_options.ts";
import type { Signal } from "../ports.ts";
import { FileWriter, type WriteOptions } from "./file_writer.ts";

/** Far less than the masters wait for a silent writer whose connection broke. */
const TELL_MS = 5 * 60_000;
/** Bytes that wait while a chunk is sent. */
const WAITING_BYTES = 1024 * 1024;
/** Time for the streams to workers to end after a cancellation. */
const QUIET_MS = 1000;

/** Outcome of a written file. "unknown" when no master answered what it did. */
export type FileFate = "writing" | "complete" | "removed" | "unknown";

/**
 * A file being written; made by `FileSystem.createFile`.
 * Emits `finish` when the file is complete and as durable as its write type promises.
 */
export class FileOutStream extends Writable {
  readonly writeType: WriteType;
  readonly #context: ClientContext;
  readonly #writer: FileWriter;
  #fate: FileFate = "writing";
  /** The current chunk. Its streams must end before the file is removed. */
  #current: Promise<void> = Promise.resolve();
  #isCompleting = false;
  #keepsMoved = false;

  constructor(
    context: ClientContext,
    created: CreatedFile,
    options: WriteOptions & { readonly signal: Signal },
  ) {
    super({ highWaterMark: WAITING_BYTES, decodeStrings: true });
    const { path, blockSizeBytes } = created.status;
    if (blockSizeBytes <= 0)
      throw new RockpoolError("INTERNAL", `The master gave ${path} no block size`);
    this.writeType = options.writeType;
    this.#context = context;
    this.#writer = new FileWriter(context, created, options);
    // Otherwise a file that grows slowly would count as abandoned after a broken connection.
    const tell = () => void this.#writer.tell().catch(() => undefined);
    const telling = setInterval(tell, TELL_MS).unref();
    this.once("close", () => clearInterval(telling));
    // Must be last: a signal that has already fired destroys the stream here.
    if (options.signal !== null) addAbortSignal(options.signal, this);
  }

  /** The status at creation: incomplete, length 0. Its path follows when others rename the file. */
  get status(): FileStatus {
    return this.#writer.file;
  }

  /** Number of bytes accepted so far. */
  get lengthBytes(): number {
    return this.#writer.lengthBytes;
  }

  /**
   * Has the file take another path when it is completed, in one step. To be called before `end`.
   * @param options `persists`: whether a file of ASYNC_THROUGH is persisted there; default: true
   * @returns false when that is not possible: rename the complete file then
   */
  completeAt(
    path: string,
    {
      isOverwrite,
      persists = true,
    }: { readonly isOverwrite: boolean; readonly persists?: boolean },
  ): boolean {
    return this.#writer.completeAt({ path: parsePath(path), isOverwrite }, persists);
  }

  /**
   * Changes the file while its last bytes are on their way. To be called before `end`.
   * @param change must be done when the file is complete; if it fails, the file is given up
   */
  completeAfter(change: Promise<void>): void {
    this.#writer.completeAfter(change);
  }

  /**
   * Makes sure that workers still have the blocks, as the end of the stream does. For a complete
   * file that is not persisted, before it replaces another one.
   * @throws RockpoolError DATA_LOSS when a block is gone; UNAVAILABLE when its worker stays away
   */
  requireBlocks(): Promise<void> {
    return this.#writer.requireBlocks();
  }

  /** Leaves the incomplete file to the caller if the stream fails after others have moved it. */
  keepMoved(): void {
    this.#keepsMoved = true;
  }

  /**
   * Gives a file that is to take another name up as soon as the signal fires, without waiting for
   * the outcome of its completion: a further try could replace what was written since.
   */
  dropOn(signal: AbortSignal): void {
    const drop = () => {
      if (!this.#writer.hasNewPlace || this.#hasCompleted()) return;
      this.destroy(new RockpoolError("CANCELLED", `${this.status.path} was given up`));
      this.#writer.cancelCalls();
    };
    if (signal.aborted) drop();
    signal.addEventListener("abort", drop);
    this.once("close", () => signal.removeEventListener("abort", drop));
  }

  /** Final once the stream is closed. */
  get fate(): FileFate {
    return this.#fate;
  }

  override _write(chunk: Uint8Array, _encoding: string, callback: (error?: Error) => void): void {
    this.#current = this.#writer.write(chunk);
    this.#current.then(() => callback(), callback);
  }

  override _writev(
    chunks: { readonly chunk: Uint8Array }[],
    callback: (error?: Error) => void,
  ): void {
    this.#current = this.#writeAll(chunks);
    this.#current.then(() => callback(), callback);
  }

  async #writeAll(chunks: readonly { readonly chunk: Uint8Array }[]): Promise<void> {
    for (const { chunk } of chunks) await this.#writer.write(chunk);
  }

  override _final(callback: (error?: Error) => void): void {
    this.#current = this.#writer.ending(() => this.#complete());
    this.#current.then(() => callback(), callback);
  }

  async #complete(): Promise<void> {
    await this.#writer.sendRest();
    if (this.destroyed) throw new RockpoolError("CANCELLED", `${this.status.path} was given up`);
    this.#isCompleting = true;
    await this.#writer.complete();
    this.#fate = "complete";
  }

  override _destroy(error: Error | null, callback: (error: Error | null) => void): void {
    // The caller gets the reason for which the stream was destroyed, not an error of the clean-up.
    this.#settle().then(
      () => callback(error),
      (failure: Error) => callback(error ?? failure),
    );
  }

  /**
   * Determines the file's fate within a bounded time. @throws the error that prevented its removal
   */
  async #settle(): Promise<void> {
    if (this.#fate === "complete") return;
    const { settleMs } = this.#context.patience;
    if (this.#isCompleting) await quiet(this.#current, settleMs);
    if (this.#hasCompleted()) return;
    this.#writer.cancel();
    await quiet(this.#current, QUIET_MS);
    if (this.#hasCompleted()) return;
    this.#fate = "unknown";
    const removal = this.#removeIncomplete();
    this.#fate = await within(removal, settleMs, `Removing ${this.status.path}`);
  }

  /** A method, because the result may change during an `await`. */
  #hasCompleted(): boolean {
    return this.#fate === "complete";
  }

  /** Removes the incomplete file wherever it is, unless it is complete after all. */
  async #removeIncomplete(): Promise<FileFate> {
    const { master } = this.#context;
    const writer = this.#writer;
    // The file may be in the under store under its name although no master knows it. Masters may
    // find it there later.
    const { isInUfs } = writer;
    try {
      // Masters of the first release remove whatever the path names, so it is looked at before.
      const { path } = this.status;
      let found = await writer.findAt(path, null);
      const now = found !== null || this.#keepsMoved ? path : await writer.pathNow(null);
      if (now !== path) found = await writer.findAt(now, null);
      if (found?.isCompleted === true) return "complete";
      if (found !== null) await master.removeIncomplete(found, null);
      if (found !== null && !isInUfs) return "removed";
    } catch (error) {
      if (isRockpoolError(error, "ALREADY_EXISTS")) return "complete";
      if (!isRockpoolError(error, "NOT_FOUND")) throw error;
    }
    return isInUfs || writer.hasNewPlace ? "unknown" : "removed";
  }
}
