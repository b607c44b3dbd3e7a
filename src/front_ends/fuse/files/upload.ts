/**
 * A whole version of a file on its way to the cluster. Small writes are gathered into pieces, and
 * one piece is sent while the next is filled.
 * @module
 */

import { CHUNK_BYTES } from "../../../base/common/limits.ts";
import { type FileStatus, storesInUfs } from "../../../client/file_status.ts";
import type { CreateFileOptions, FileSystem, Patch } from "../../../client/file_system.ts";
import type { Publication } from "../../../client/master_options.ts";
import type { Guard } from "../../../client/session/guard.ts";
import { closed } from "../../../client/write/closed.ts";
import type { DetachedFile } from "../../../client/write/detached_file.ts";
import type { FileOutStream } from "../../../client/write/file_out_stream.ts";
import { dataPlane } from "../../../data_plane/current_plane.ts";
import { Gatherer } from "../../../data_plane/gatherer.ts";
import { Payload } from "../../../data_plane/payload.ts";
import type { Base, WriteBuffer } from "./write_buffer.ts";

export class Upload {
  /** True for the first version of a new file, which has its name from the start. */
  readonly isNamed: boolean;
  lengthBytes = 0;
  /** Others have replaced the version before its publication was answered. */
  isReplaced = false;
  readonly #out: FileOutStream;
  readonly #piece = new Gatherer(CHUNK_BYTES);
  #isRetained = false;
  #isDiscarded = false;
  #sending: Promise<void> = Promise.resolve();

  private constructor(out: FileOutStream, isNamed: boolean) {
    this.#out = out;
    this.isNamed = isNamed;
    out.on("error", () => undefined); // the next write or the publication reports it
  }

  /** @param files its guard counts only for the creation */
  static async begin(files: FileSystem, path: string, options: CreateFileOptions): Promise<Upload> {
    let guard: Guard | null = null;
    const out = await files
      .guarded(() => guard)
      .createFile(path, { isRecursive: false, ...options });
    guard = {};
    return new Upload(out, options.isRewrite !== true);
  }

  /** At the creation. */
  get status(): FileStatus {
    return this.#out.status;
  }

  get isWriteThrough(): boolean {
    return storesInUfs(this.#out.writeType);
  }

  /** Its blocks are in the cache only for the sake of `detach`. */
  get hasSurplusBlocks(): boolean {
    return this.#isRetained && this.#out.writeType === "THROUGH";
  }

  /** See `FileOutStream.retainBlocks`. */
  retainBlocks(): void {
    this.#isRetained = true;
    this.#out.retainBlocks();
  }

  /** See `FileOutStream.detach`. */
  async detach(): Promise<DetachedFile> {
    await this.#sendPiece();
    await this.#sending;
    return this.#out.detach();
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
  async fill(
    buffer: WriteBuffer,
    base: Base,
    endBytes = buffer.lengthOver(base.lengthBytes),
  ): Promise<void> {
    const startBytes = this.lengthBytes;
    this.lengthBytes = Math.max(startBytes, endBytes);
    await this.#sendPiece();
    for (let at = startBytes; at < this.lengthBytes; at += CHUNK_BYTES)
      await this.#send(
        Payload.of(await buffer.read(base, at, Math.min(CHUNK_BYTES, endBytes - at))),
      );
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
    await this.#sendPiece();
    await this.#sending;
    return this.#out.amend(patch);
  }

  /** May be called again after a rejection. */
  async publish(guard: Guard, publication: Publication = {}): Promise<FileStatus> {
    await this.#sendPiece();
    await this.#sending;
    const published = await this.#out.publish({ returnsStatus: true, guard, ...publication });
    const { status, lengthBytes } = this;
    this.isReplaced = published === null;
    return published ?? { ...status, isCompleted: true, lengthBytes };
  }

  /** Removes the bytes, unless they are published. */
  async discard(): Promise<void> {
    this.#isDiscarded = true;
    this.#piece.take()?.release();
    if (this.#out.fate === "writing") await closed(this.#out.destroy());
  }
}
