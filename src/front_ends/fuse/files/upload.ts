/**
 * A whole version of a file on its way to the cluster. Small writes are gathered into pieces, and
 * one piece is sent while the next is filled.
 * @module
 */

import { InvariantError } from "../../../base/common/invariant.ts";
import { CHUNK_BYTES } from "../../../base/common/limits.ts";
import type { FileStatus } from "../../../client/file_status.ts";
import type { CreateFileOptions, FileSystem, Patch } from "../../../client/file_system.ts";
import type { Publication } from "../../../client/master_options.ts";
import type { Guard } from "../../../client/session/guard.ts";
import { closed } from "../../../client/write/closed.ts";
import type { FileOutStream } from "../../../client/write/file_out_stream.ts";
import { dataPlane } from "../../../data_plane/current_plane.ts";
import { Gatherer } from "../../../data_plane/gatherer.ts";
import { Payload } from "../../../data_plane/payload.ts";
import type { Identity } from "../host/identities.ts";
import type { SavedLease } from "../recovery/rows.ts";
import { changedMsOf } from "./deferred_attributes.ts";
import type { Bytes } from "./extents.ts";

export class Upload implements Bytes {
  /** True for the first version of a new file, which has its name from the start. */
  readonly isNamed: boolean;
  /** The user of its lease. */
  readonly holder: Identity;
  lengthBytes = 0;
  /** Workers keep the bytes up to here. The draft must keep a copy of the rest. */
  retainedBytes = Number.POSITIVE_INFINITY;
  /** Its blocks are in the cache only for the sake of `detach`. */
  hasSurplusBlocks = false;
  /** The program has changed bytes that are sent. */
  isOutdated = false;
  /** Others have replaced the version before its publication was answered. */
  isReplaced = false;
  readonly #out: FileOutStream;
  readonly #piece = new Gatherer(CHUNK_BYTES);
  readonly #begunMs = performance.now();
  #isDiscarded = false;
  #sending: Promise<void> = Promise.resolve();

  private constructor(out: FileOutStream, isNamed: boolean, holder: Identity) {
    this.#out = out;
    this.isNamed = isNamed;
    this.holder = holder;
    out.on("error", () => undefined); // the next write or the publication reports it
  }

  /** @param files its guard counts only for the creation */
  static async begin(
    files: FileSystem,
    path: string,
    options: CreateFileOptions,
    holder: Identity,
  ) {
    let guard: Guard | null = null;
    const out = await files
      .guarded(() => guard)
      .createFile(path, { isRecursive: false, sendsOnlyBlocks: true, ...options });
    guard = {};
    return new Upload(out, options.isRewrite !== true, holder);
  }

  /** At the creation. */
  get status(): FileStatus {
    return this.#out.status;
  }

  /** Its bytes go to the store in a stream. They cannot be amended, nor be queued instead. */
  get isStreamed(): boolean {
    return this.#out.isStreamed;
  }

  get isStoredFirst(): boolean {
    return this.#out.isStoredFirst;
  }

  get isDefault(): boolean {
    return this.#out.writeType === "DEFAULT";
  }

  /** The leader's last whole millisecond, since others may still make a change in this one. */
  get leaderMs(): number {
    return changedMsOf(this.status) + Math.floor(performance.now() - this.#begunMs) - 1;
  }

  /** Lets a stream be detached. THROUGH evicts nothing for that. Precedes the first byte. */
  async retain(): Promise<void> {
    if (this.#out.writeType === "CACHE_THROUGH") this.#out.retainBlocks();
    if (this.#out.writeType !== "THROUGH") return;
    this.retainedBytes = await this.#out.retainInFreeSpace();
    this.hasSurplusBlocks = this.retainedBytes > 0;
  }

  allowOverflow(options?: { readonly isSpareOnly: boolean }): void {
    if (!this.isStreamed) this.#out.retainBlocks(options);
  }

  noteChange(offsetBytes: number): void {
    this.isOutdated ||= offsetBytes < this.lengthBytes;
  }

  read(): never {
    throw new InvariantError("a stream is detached before it is read");
  }

  /** See `FileOutStream.detach`. */
  async detach(): Promise<SavedLease> {
    await this.#flush();
    return { ...(await this.#out.detach()), holder: this.holder };
  }

  /** @param bytes are copied before this returns its promise */
  async append(bytes: Uint8Array): Promise<void> {
    this.lengthBytes += bytes.length;
    using rest = dataPlane().pool.keep(bytes.subarray(this.#piece.add(bytes)));
    for (let at = 0; this.#piece.isFull; at += this.#piece.add(rest.bytes.subarray(at)))
      await this.#sendPiece();
    if (this.#isDiscarded) this.#piece.take()?.release();
  }

  /** Sends the bytes that follow those sent so far. */
  async fill(file: Bytes, endBytes = file.lengthBytes): Promise<void> {
    const startBytes = this.lengthBytes;
    this.lengthBytes = Math.max(startBytes, endBytes);
    await this.#sendPiece();
    for (let at = startBytes; at < endBytes; at += CHUNK_BYTES)
      for (const bytes of await file.read(at, Math.min(CHUNK_BYTES, endBytes - at)))
        await this.#send(Payload.of(bytes));
  }

  async #flush(): Promise<void> {
    await this.#sendPiece();
    await this.#sending;
  }

  async #sendPiece(): Promise<void> {
    using piece = this.#piece.take();
    if (piece !== null) await this.#send(piece);
  }

  /** Waits for the piece before. */
  async #send(piece: Payload): Promise<void> {
    await this.#sending;
    const kept = piece.slice();
    const { bytes } = kept;
    const sent = new Promise<void>((resolve, reject) => {
      this.#out.write(bytes, (error) => {
        if (error) reject(this.#out.errored ?? error);
        else resolve();
      });
    });
    this.#sending = sent.finally(() => kept.release());
    this.#sending.catch(() => undefined);
  }

  /** See `FileOutStream.amend`. */
  async amend(patch: Patch): Promise<boolean> {
    await this.#flush();
    return this.#out.amend(patch);
  }

  /** May be called again after a rejection. */
  async publish(guard: Guard, publication: Publication = {}): Promise<FileStatus> {
    await this.#flush();
    // After a timeout the store may still get the file, or not, and nobody could keep its bytes.
    const how = { returnsStatus: true, waitsForStore: true, guard, ...publication };
    const published = await this.#out.publish(how);
    const { status, lengthBytes } = this;
    this.isReplaced = published === null;
    return published ?? { ...status, isCompleted: true, lengthBytes };
  }

  /** Removes the bytes, unless they are published. Also awaits a failed stream's own removal. */
  async discard(): Promise<void> {
    this.#isDiscarded = true;
    this.#piece.take()?.release();
    if (this.#out.fate !== "complete") await closed(this.#out.destroy());
  }
}
