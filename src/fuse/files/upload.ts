/**
 * A whole version of a file on its way to the cluster. Small writes are gathered into pieces, and
 * one piece is sent while the next is filled.
 * @module
 */

import { type FileStatus, storesInUfs } from "../../client/file_status.ts";
import type { CreateFileOptions, FileSystem, Patch } from "../../client/file_system.ts";
import type { Publication } from "../../client/master_options.ts";
import type { Guard } from "../../client/session/guard.ts";
import { closed } from "../../client/write/closed.ts";
import type { DetachedFile } from "../../client/write/detached_file.ts";
import type { FileOutStream } from "../../client/write/file_out_stream.ts";
import type { Base, WriteBuffer } from "./write_buffer.ts";

const PIECE_BYTES = 1024 * 1024;

export class Upload {
  /** True for the first version of a new file, which has its name from the start. */
  readonly isNamed: boolean;
  lengthBytes = 0;
  /** Others have replaced the version before its publication was answered. */
  isReplaced = false;
  readonly #out: FileOutStream;
  #piece: Buffer | null = null;
  #spare: Buffer | null = null;
  #isRetained = false;
  #filledBytes = 0;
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
    let rest = Buffer.from(bytes.subarray(this.#take(bytes)));
    while (this.#filledBytes === PIECE_BYTES) {
      await this.#sendPiece();
      rest = rest.subarray(this.#take(rest));
    }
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
    for (let at = startBytes; at < this.lengthBytes; at += PIECE_BYTES)
      await this.#send(await buffer.read(base, at, Math.min(PIECE_BYTES, endBytes - at)));
  }

  #take(bytes: Uint8Array): number {
    if (bytes.length === 0) return 0;
    if (this.#piece === null)
      [this.#piece, this.#spare] = [this.#spare ?? Buffer.allocUnsafeSlow(PIECE_BYTES), null];
    const part = bytes.subarray(0, PIECE_BYTES - this.#filledBytes);
    this.#piece.set(part, this.#filledBytes);
    this.#filledBytes += part.length;
    return part.length;
  }

  async #sendPiece(): Promise<void> {
    const piece = this.#piece;
    if (piece === null) return;
    const bytes = piece.subarray(0, this.#filledBytes);
    this.#piece = null;
    this.#filledBytes = 0;
    await this.#send(bytes, piece);
  }

  /** Waits for the piece before. @param spare is free once the bytes are sent */
  async #send(bytes: Uint8Array, spare: Buffer | null = null): Promise<void> {
    await this.#sending;
    const sent = new Promise<void>((resolve, reject) => {
      this.#out.write(bytes, (error) => {
        if (error) reject(this.#out.errored ?? error);
        else resolve();
      });
    });
    this.#sending = sent.then(() => {
      this.#spare = spare;
    });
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
    if (this.#out.fate === "writing") await closed(this.#out.destroy());
  }
}
