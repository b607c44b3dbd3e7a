/**
 * Bytes on their way into the cluster, from front to back.
 *
 * Small writes are collected. One piece is sent while the next is filled, so a program's write(2)
 * rarely waits for the network.
 * @module
 */
import { finished } from "node:stream/promises";
import { type FileStatus, storesInUfs, type WriteType } from "../client/file_status.ts";
import type { Attributes, FileSystem } from "../client/file_system.ts";
import type { FileOutStream } from "../client/write/file_out_stream.ts";
import { orNull } from "../common/or_null.ts";
import { nameOf, type Path, parsePath } from "../common/path.ts";
import { following } from "./by_id.ts";
import { setDespiteMode } from "./despite_mode.ts";
import { FuseError } from "./errno.ts";
import { lostToOthers } from "./lost_names.ts";

/** Size of the pieces that are sent to a worker. */
const PIECE_BYTES = 1024 * 1024;

export type UploadParts = {
  readonly isInPlace: boolean;
  /** The status of a file wherever it is; null when it is gone. */
  readonly byId: (fileId: bigint) => Promise<FileStatus | null>;
  /** Called when the cluster has no file of a discarded upload. */
  readonly onRemoved: () => void;
};

export class Upload {
  /** A client that may change and remove it. */
  #files: FileSystem;
  readonly #out: FileOutStream;
  /** True: the file already has its name. False: it must be renamed when it is complete. */
  #isInPlace: boolean;
  /** Where it is, if that is not where its stream knows it. */
  #newPath: Path | null = null;
  readonly #parts: UploadParts;
  #piece: Buffer | null = null;
  /** The memory of a piece that was sent. */
  #spare: Buffer | null = null;
  #filledBytes = 0;
  #lengthBytes = 0;
  #sending: Promise<void> = Promise.resolve();
  /** Nothing more can be appended. */
  isEnded = false;

  constructor(files: FileSystem, out: FileOutStream, parts: UploadParts) {
    this.#files = files;
    this.#out = out;
    this.#isInPlace = parts.isInPlace;
    this.#parts = parts;
    out.on("error", () => undefined); // the write that fails reports it
    out.keepMoved(); // a later version may take its name
  }

  get lengthBytes(): number {
    return this.#lengthBytes;
  }

  get files(): FileSystem {
    return this.#files;
  }

  /** Has another client change the file from now on. @returns false when it is the same one */
  handOver(files: FileSystem): boolean {
    const isOther = files !== this.#files;
    this.#files = files;
    return isOther;
  }

  get isInPlace(): boolean {
    return this.#isInPlace;
  }

  /** Whether it is a hidden version that can be finished wherever its directory moves. */
  get mayStayOpen(): boolean {
    return !(this.#isInPlace || this.isEnded || storesInUfs(this.writeType));
  }

  /** The file at its creation. */
  get status(): FileStatus {
    return this.#out.status;
  }

  /** Where the cluster has the file. */
  get path(): Path {
    return this.#newPath ?? parsePath(this.status.path);
  }

  /** The file's status now. @throws FuseError ESTALE when others have removed it */
  async look(): Promise<FileStatus> {
    const status = await this.#parts.byId(this.status.id);
    if (status === null) throw new FuseError("ESTALE");
    return status;
  }

  /** False for a stream into the under store whose file has moved: it ends where it began. */
  async canFinish(): Promise<boolean> {
    if (this.isEnded || !storesInUfs(this.writeType)) return true;
    const path = (await orNull(this.#files.pathOf(this.status.id))) ?? (await this.look()).path;
    return path === this.path;
  }

  /** @throws FuseError ESTALE */
  async checkCanFinish(): Promise<void> {
    if (!(await this.canFinish())) throw new FuseError("ESTALE");
  }

  /** Whether a failed stream into the under store has lost its file to a move by others. */
  async hasMovedAway(): Promise<boolean> {
    if (!storesInUfs(this.writeType)) return false;
    const now = await this.#parts.byId(this.status.id).catch(() => null); // the first error counts
    return now?.isCompleted === false && now.path !== this.path;
  }

  /** Follows a complete file that others may have moved. @returns whether they have */
  async locate(): Promise<boolean> {
    const before = this.path;
    this.#newPath = parsePath((await this.look()).path);
    return this.#newPath !== before;
  }

  /** Runs a call for the path of a complete file. */
  at<T>(call: (path: Path) => Promise<T>): Promise<T> {
    return following(
      () => call(this.path),
      () => this.locate(),
    );
  }

  /** Changes the file at the path that is known of it. */
  setAttribute(change: Attributes): Promise<void> {
    const fileId = this.status.id;
    const set = (one: Attributes) => this.#files.setAttribute(this.path, one, { fileId });
    return setDespiteMode({ set, look: () => this.look() }, change);
  }

  get writeType(): WriteType {
    return this.#out.writeType;
  }

  /** @param bytes are copied before this returns its promise */
  async append(bytes: Uint8Array): Promise<void> {
    this.#lengthBytes += bytes.length;
    const taken = this.#take(bytes);
    if (taken === bytes.length && this.#filledBytes < PIECE_BYTES) return;
    let rest = Buffer.from(bytes.subarray(taken));
    while (this.#filledBytes === PIECE_BYTES) {
      await this.#sendPiece();
      rest = rest.subarray(this.#take(rest));
    }
  }

  /** Copies what fits into the current piece. */
  #take(bytes: Uint8Array): number {
    if (bytes.length === 0) return 0;
    this.#piece ??= this.#spare ?? Buffer.allocUnsafeSlow(PIECE_BYTES);
    this.#spare = null;
    const part = bytes.subarray(0, PIECE_BYTES - this.#filledBytes);
    this.#piece.set(part, this.#filledBytes);
    this.#filledBytes += part.length;
    return part.length;
  }

  /** @param bytes belong to the upload from now on */
  async appendOwned(bytes: Uint8Array): Promise<void> {
    if (this.#filledBytes > 0) return this.append(bytes);
    this.#lengthBytes += bytes.length;
    await this.#send(bytes);
  }

  async #sendPiece(): Promise<void> {
    const piece = this.#piece;
    const bytes = piece?.subarray(0, this.#filledBytes);
    this.#piece = null;
    this.#filledBytes = 0;
    if (bytes === undefined) return;
    await this.#send(bytes, () => {
      this.#spare = piece;
    });
  }

  /** Waits until the piece before has been sent, and leaves this one under way. */
  async #send(bytes: Uint8Array, onSent: () => void = () => {}): Promise<void> {
    await this.#sending;
    this.#sending = new Promise((resolve, reject) => {
      this.#out.write(bytes, (error) => {
        onSent();
        if (error) reject(error);
        else resolve();
      });
    });
    this.#sending.catch(() => undefined); // the next call reports it
  }

  /** The file is whole, and as durable as its write type promises. */
  async complete(): Promise<void> {
    this.isEnded = true;
    await this.#sendPiece();
    await this.#sending;
    this.#out.end();
    await finished(this.#out);
  }

  /**
   * Completes the file. One that was completed before, to be read, may have lost blocks since.
   * @throws RockpoolError UNAVAILABLE or DATA_LOSS when a block is missing
   */
  async completeWhole(): Promise<void> {
    const wasEnded = this.isEnded;
    await this.complete();
    if (!wasEnded) return;
    const status = await this.#parts.byId(this.status.id);
    if (status !== null && !status.isPersisted) await this.#out.requireBlocks();
  }

  /**
   * Completes a file that was written in its place, and has it leave that.
   * @param files a client that may do so; the writer's own one does it in one step
   * @returns the place
   */
  async completeAt(path: Path, files: FileSystem): Promise<Path> {
    const isOwn = files === this.#files;
    const isMoved = isOwn && this.#out.completeAt(path, { isOverwrite: false, persists: false });
    await this.complete();
    const place = this.path;
    this.#files = files;
    if (!isMoved) await files.rename(place, path, { persists: false });
    this.#newPath = path;
    this.#isInPlace = false;
    return place;
  }

  /** Ends the upload, and removes what there is of the file unless it has its name. */
  async discard(): Promise<void> {
    if (!this.#out.closed) {
      const closed = new Promise<void>((resolve) => this.#out.once("close", resolve));
      this.#out.destroy();
      await closed;
    }
    if (this.#isInPlace && this.#out.fate === "complete") return;
    // A later mount or listing removes a file that this call cannot.
    await this.#remove().catch(() => undefined);
  }

  /**
   * Whether a failed upload still has its name.
   * @throws FuseError ECANCELED when a file of others has it, which may be why it has failed
   */
  async isLeftInPlace(): Promise<boolean> {
    const there = await orNull(this.#files.getStatus(this.path));
    if (there !== null && there.id !== this.status.id) throw lostToOthers(this.path);
    return there !== null;
  }

  /** A stream removes its file only at the path that it knows. */
  async #remove(): Promise<void> {
    const left = await this.#parts.byId(this.status.id);
    if (left?.isCompleted === false) await this.#files.removeIncomplete(left);
    else if (left !== null) {
      if (this.#isInPlace || left.name !== nameOf(this.path)) return;
      await this.#files.delete(left.path);
    }
    this.#parts.onRemoved();
  }
}
