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
import { finished } from "node:stream/promises";
import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import { parsePath } from "../../base/common/path.ts";
import { settlesWithin, within } from "../../base/world/waiting.ts";
import { checked } from "../checked_options.ts";
import type { ClientContext } from "../context.ts";
import { type Patch, patchChange } from "../edit/change.ts";
import { type EffectiveWriteType, type FileStatus, storesInUfs } from "../file_status.ts";
import type { CreatedFile, Publication } from "../master_options.ts";
import type { Signal } from "../ports.ts";
import { closed, mayBeThere } from "./closed.ts";
import { type DetachedFile, RENEW_MS } from "./detached_file.ts";
import { FileWriter, type WriteOptions } from "./file_writer.ts";
import { type LeaseOptions, writeReplayable } from "./small_files.ts";

const NO_BYTES = new Uint8Array(0);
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
  readonly writeType: EffectiveWriteType;
  /** Whether the under store gets the file before it is published. */
  readonly isStoredFirst: boolean;
  /** For a staged file: whether the masters have said at its creation that nothing had its path. */
  readonly wasPathFree: boolean;
  #status: FileStatus;
  readonly #context: ClientContext;
  readonly #writer: FileWriter;
  #fate: FileFate = "writing";
  /** The current chunk. Its streams must end before the file is removed. */
  #current: Promise<unknown> = Promise.resolve();
  #isCompleting = false;
  #isDetached = false;
  #change: Promise<void> | null = null;
  /** The options with which `end` publishes the file. */
  readonly #publication: Publication;

  constructor(
    context: ClientContext,
    created: CreatedFile,
    options: WriteOptions & { readonly signal: Signal },
    publication: Publication = {},
  ) {
    super({ highWaterMark: WAITING_BYTES, decodeStrings: true });
    const { path, blockSizeBytes } = created.status;
    if (blockSizeBytes <= 0)
      throw new RockpoolError("INTERNAL", `The master gave ${path} no block size`);
    this.writeType = options.writeType;
    this.isStoredFirst = created.storesBlocks === true || storesInUfs(options.writeType);
    this.wasPathFree = created.isPathFree === true;
    this.#context = context;
    this.#writer = new FileWriter(context, created, options);
    this.#status = created.status;
    this.#publication = publication;
    const renew = () => void context.master.renewLease(this.status).catch(() => undefined);
    const renewing = setInterval(renew, RENEW_MS).unref();
    this.once("close", () => clearInterval(renewing));
    // Must be last: a signal that has already fired destroys the stream here.
    if (options.signal !== null) addAbortSignal(options.signal, this);
  }

  /** The status at creation: incomplete, length 0. Completion updates a renamed path. */
  get status(): FileStatus {
    return this.#status;
  }

  /** After a write that asks for it: the store's algorithm, or null if it has not encrypted. */
  get encryption(): string | null {
    return this.#writer.encryption;
  }

  /** Whether its bytes go to the under store in a stream, instead of from the cache. */
  get isStreamed(): boolean {
    return this.#writer.isStreamed;
  }

  /** Number of bytes accepted so far. */
  get lengthBytes(): number {
    return this.#writer.lengthBytes;
  }

  /**
   * Completes the file and gives it its name in one atomic step, and ends the stream. After a
   * rejection the bytes stay staged: call it again, or `destroy` the stream.
   *
   * A file of over 1 MiB that is streamed to a bucket is bound to its first path. Another `path`
   * works only while that one is free, and the bytes are lost if the store refuses the move.
   * @returns the file's status if `returnsStatus` is set and it still exists
   * @throws RockpoolError ALREADY_EXISTS; ABORTED for `ifUnchanged`; NOT_FOUND when the directory
   * is missing or the lease was revoked
   */
  async publish(options: Publication = {}): Promise<FileStatus | null> {
    const publication = Object.assign({}, this.#publication, checked(options));
    if (options.path !== undefined) parsePath(options.path);
    await this.#drain();
    const status = await this.#complete(publication);
    if (!this.destroyed) this.end();
    return status;
  }

  /** Waits for earlier writes, and fails as a further one would. */
  #drain(): Promise<void> | null {
    if (this.writable && this.writableLength === 0) return null;
    return new Promise((resolve, reject) => {
      this.write(NO_BYTES, (error) => (error ? reject(this.errored ?? error) : resolve()));
    });
  }

  /**
   * Changes written bytes, such as a header, once and after the last write. The patch becomes
   * visible with the file, and cannot extend it. A failure destroys the stream.
   * @returns false, and changes nothing, if the file is streamed to the under store
   */
  async amend(patch: Patch): Promise<boolean> {
    const change = patchChange(patch);
    await this.#drain();
    const amending = this.#writer.amend(change);
    this.completeAfter(Promise.all([this.#change, amending]).then(() => {}));
    amending.catch((error: Error) => this.destroy(error));
    return amending;
  }

  /**
   * Has workers keep all bytes until the file is complete, as `detach` needs. Blocks without space
   * in the cache overflow to the under store, except with MUST_CACHE. For THROUGH, it must precede
   * the first write.
   * @param options `isSpareOnly`: further blocks overflow rather than evict blocks that are in use
   */
  retainBlocks({ isSpareOnly = false }: { readonly isSpareOnly?: boolean } = {}): void {
    this.#writer.retainBlocks(isSpareOnly);
  }

  /**
   * For THROUGH, before the first write: retains only as many blocks as a worker has free space
   * for. `detach` then returns those. @returns their length
   */
  retainInFreeSpace(): Promise<number> {
    return this.#writer.retainInFreeSpace();
  }

  /**
   * Ends the stream without a publication, and leaves its lease to the caller, who must pass the
   * result to `FileSystem.holdLease`. After a rejection, `destroy` the stream.
   * @throws RockpoolError DATA_LOSS when workers lack some of the bytes
   */
  async detach(): Promise<DetachedFile> {
    await this.#drain();
    const detaching = this.#writer.detach();
    this.#current = detaching;
    const detached = await detaching;
    this.#isDetached = true;
    this.destroy();
    return detached;
  }

  /** Makes the completion wait for a change of the file, and fail with it. */
  completeAfter(change: Promise<void>): void {
    change.catch(() => undefined); // the completion reports it
    this.#change = change;
  }

  /**
   * Gives a staged file up as soon as the signal fires, without waiting for
   * the outcome of its completion: a further try could replace what was written since.
   */
  dropOn(signal: AbortSignal): void {
    const drop = () => {
      if (this.#publication.path === undefined || this.#hasCompleted()) return;
      this.destroy(new RockpoolError("CANCELLED", `${this.status.path} was given up`));
      this.#writer.cancel();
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
    if (this.#hasCompleted()) callback();
    else this.#complete(this.#publication).then(() => callback(), callback);
  }

  #complete(publication: Publication): Promise<FileStatus | null> {
    const completion = this.#writer.ending(async () => {
      await this.#writer.sendLast();
      if (this.destroyed) throw new RockpoolError("CANCELLED", `${this.status.path} was given up`);
      this.#isCompleting = true;
      await Promise.all([this.#writer.seal(), this.#change]);
      const status = await this.#writer.complete(publication);
      this.#fate = "complete";
      if (status) this.#status = { ...this.#status, path: status.path, name: status.name };
      return status;
    });
    this.#current = completion;
    return completion;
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
    if (this.#fate === "complete" || this.#isDetached) return;
    const { settleMs } = this.#context.timeouts;
    if (this.#isCompleting) await settlesWithin(this.#current, settleMs);
    if (this.#hasCompleted()) return;
    this.#writer.cancel();
    await settlesWithin(this.#current, QUIET_MS);
    if (this.#hasCompleted()) return;
    this.#fate = "unknown";
    const removal = this.#removeIncomplete();
    this.#fate = await within(removal, settleMs, `Removing ${this.status.path}`);
  }

  /** A method, because the result may change during an `await`. */
  #hasCompleted(): boolean {
    return this.#fate === "complete";
  }

  /** Gives the lease up, which removes the file unless it is complete after all. */
  async #removeIncomplete(): Promise<FileFate> {
    try {
      await this.#context.master.removeIncomplete(this.status, null);
      return "removed";
    } catch (error) {
      if (isRockpoolError(error, "ALREADY_EXISTS")) return "complete";
      if (!isRockpoolError(error, "NOT_FOUND")) throw error;
      // It may have been completed, and replaced since.
      return this.#isCompleting && !isRockpoolError(this.errored, "NOT_FOUND")
        ? "unknown"
        : "removed";
    }
  }
}

/**
 * Writes a file whose bytes are all at hand.
 * @throws RockpoolError INVALID_ARGUMENT before the file is created, when the content is none
 */
export async function writeContent(
  create: (lease: LeaseOptions) => Promise<FileOutStream>,
  content: string | Uint8Array,
  signal: AbortSignal | undefined,
): Promise<void> {
  // A stream takes `undefined` for an empty file.
  if (typeof content !== "string" && !ArrayBuffer.isView(content))
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      "The content of a file must be a string or a Uint8Array",
      "Wrap an ArrayBuffer in a Uint8Array; write a stream with createFile",
    );
  await writeReplayable(Buffer.byteLength(content), async (lease) =>
    endWith(await create(lease), content, signal),
  );
}

async function endWith(
  out: FileOutStream,
  content: string | Uint8Array,
  signal: AbortSignal | undefined,
): Promise<void> {
  out.end(content);
  try {
    await finished(out);
  } catch (error) {
    await closed(out);
    const isGivenUp = signal?.aborted === true;
    if (isGivenUp && out.fate === "complete") return;
    throw isGivenUp && out.fate === "unknown" ? mayBeThere(out.status.path) : error;
  }
}
