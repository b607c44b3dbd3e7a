/**
 * Writes one block: bytes go to the file from the buffer in which they have arrived, and their
 * checksums to the side file.
 *
 * Only one call may run at a time, except `abort`, which may be called at any
 * time. `commit` or `abort` ends the writer. After a failed write only `copyTo` and `abort` are
 * possible.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import type { BlockId } from "../../base/common/ids.ts";
import { invariant } from "../../base/common/invariant.ts";
import { CHUNK_BYTES } from "../../base/common/limits.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import type { Payload } from "../../data_plane/payload.ts";
import type { TempFile } from "./block_meta.ts";
import type { PlacementRequest } from "./directory_quotas.ts";
import type { DiskFile } from "./disk.ts";
import { copyBegun, type OverflowWriter } from "./overflow/overflow_file.ts";
import type { PageChecksumBuilder, PageChecksums } from "./page_checksums.ts";

/** Disk writes that run at a time for one block. */
const WRITES_MAX = 2;

/** Options for a new block. */
export type WriterOptions = {
  readonly reserveBytes: number;
  readonly isPinned: boolean;
  /**
   * Whether the bytes come from the under store, so that the block is never their only copy.
   * Default: false.
   */
  readonly isInUfs?: boolean;
  /** Whether the block is cached only as a side effect of a read. Default: false. */
  readonly isOnProbation?: boolean;
  /** Whether it goes to the under store rather than displace the hot set. Default: false. */
  readonly mayOverflow?: boolean;
  /** Whether it is an extra replica, which gets only spare space. Default: false. */
  readonly isExtra?: boolean;
  /**
   * Ends the wait for space. A full tier may get space while its files are being persisted. Left
   * out: the writer does not wait.
   */
  readonly waitSignal?: AbortSignal;
  /** Longest wait for space; see SpaceRequest. */
  readonly waitMaxMs?: number;
  /**
   * How long the block may become. While there is plenty of space, all of it is reserved at the
   * start, which saves time. Otherwise it is reserved once the block is longer than a chunk: so
   * small files do not wait for space that they never use, and large ones, once begun, do not wait
   * for each other.
   */
  readonly expectedBytes?: number;
  /** The only directory that will do. */
  readonly directory?: number;
  /** Tier and medium that the client wants; the block goes elsewhere when they are full. */
  readonly place?: Pick<PlacementRequest, "level" | "mediumType" | "expectedBytes">;
};

/** Functions of the store that a writer calls. */
export interface WriterHost {
  /** Reserves more space. @throws RockpoolError RESOURCE_EXHAUSTED */
  extend(moreBytes: number): Promise<void>;
  /**
   * Runs `work`, which writes `lengthBytes`. Evicts blocks and runs it again when the disk is full.
   * @throws what `work` throws
   */
  fit<T>(lengthBytes: number, work: () => Promise<T>): Promise<T>;
  publish(checksums: PageChecksums): Promise<void>;
  /** Opens the temp file for reading. */
  openTemp(): Promise<DiskFile>;
  /** Drops the temp file and gives the space back. */
  discard(): Promise<void>;
}

type State = "open" | "committing" | "committed" | "aborted";

export class BlockWriter {
  readonly blockId: BlockId;
  readonly #temp: TempFile;
  readonly #checksums: PageChecksumBuilder;
  readonly #host: WriterHost;
  readonly #isSynced: boolean;
  #state: State = "open";
  #reservedBytes: number;
  readonly #expectedBytes: number;
  /** Bytes received so far; the disk may still be writing some of them. */
  #lengthBytes: number;
  readonly #inFlight: Promise<void>[] = [];
  #failure: unknown = null;
  #aborting: Promise<void> | null = null;
  /** The call of `append`, `flush` or `commit` that runs; `abort` waits for it. */
  #running: Promise<unknown> | null = null;

  constructor(options: {
    readonly blockId: BlockId;
    readonly temp: TempFile;
    readonly checksums: PageChecksumBuilder;
    readonly host: WriterHost;
    readonly reservedBytes: number;
    /** How long the block may become. So much is reserved once the block is longer than a chunk. */
    readonly expectedBytes: number;
    readonly isSynced: boolean;
  }) {
    this.blockId = options.blockId;
    this.#temp = options.temp;
    this.#checksums = options.checksums;
    this.#lengthBytes = options.checksums.lengthBytes;
    this.#host = options.host;
    this.#reservedBytes = options.reservedBytes;
    this.#expectedBytes = options.expectedBytes;
    this.#isSynced = options.isSynced;
  }

  get lengthBytes(): number {
    return this.#lengthBytes;
  }

  /** The disk may still be writing when the promise resolves. */
  append(payload: Payload): Promise<void> {
    return this.#exclusively(async () => {
      await this.#prepare(payload.length);
      await dataPlane().crcsOf(payload);
      this.#write(payload.slice());
    });
  }

  /** Resolves when all bytes so far are written to the file. */
  flush(): Promise<void> {
    return this.#exclusively(() => this.#settle());
  }

  /** Completes the block, which can be read from now on. @returns its length */
  async commit(): Promise<number> {
    await this.#exclusively(async () => {
      await this.#settle();
      const { file, staleBytes } = this.#temp;
      if (staleBytes > this.#lengthBytes) await file.truncate(this.#lengthBytes);
      if (this.#isSynced) await file.sync();
      this.#state = "committing";
      await file.close();
      await this.#host.publish(this.#checksums.finish(this.blockId));
      this.#state = "committed";
    });
    return this.#lengthBytes;
  }

  /**
   * Copies the first bytes, which must have been flushed.
   * @throws RockpoolError DATA_LOSS when they are not those that were appended
   */
  async copyTo(writer: OverflowWriter, lengthBytes: number): Promise<void> {
    const written = this.#checksums.finish(this.blockId);
    await copyBegun(await this.#host.openTemp(), writer, lengthBytes, written);
  }

  /**
   * Gives the block up and removes its file. Does nothing after a commit. Safe to call twice, and
   * during any other call.
   */
  abort(): Promise<void> {
    this.#aborting ??= this.#state === "committed" ? Promise.resolve() : this.#abort();
    return this.#aborting;
  }

  async #abort(): Promise<void> {
    this.#failure ??= new RockpoolError("CANCELLED", `Writing block ${this.blockId} was given up`);
    await Promise.allSettled([this.#running]);
    await Promise.allSettled(this.#inFlight);
    if (this.#state === "committed") return;
    const isOpen = this.#state === "open";
    this.#state = "aborted";
    try {
      if (isOpen) await this.#temp.file.close();
    } finally {
      await this.#host.discard();
    }
  }

  #exclusively<T>(work: () => Promise<T>): Promise<T> {
    invariant(this.#running === null, "a block has one writer, which waits for each call");
    if (this.#failure !== null) return Promise.reject(this.#failure);
    invariant(this.#state === "open", "a committed block is not written");
    const run = async () => {
      try {
        return await work();
      } catch (error) {
        this.#failure ??= error;
        throw error;
      } finally {
        this.#running = null;
      }
    };
    const running = run();
    this.#running = running;
    return running;
  }

  async #prepare(lengthBytes: number): Promise<void> {
    const wanted = this.#lengthBytes + lengthBytes;
    const isLong = wanted > CHUNK_BYTES;
    const missing = Math.max(wanted, isLong ? this.#expectedBytes : 0) - this.#reservedBytes;
    if (wanted > this.#reservedBytes) {
      await this.#host.extend(missing);
      this.#reservedBytes += missing;
    }
    while (this.#inFlight.length >= WRITES_MAX) await this.#inFlight[0];
    if (this.#failure !== null) throw this.#failure;
  }

  /** Takes over the reference. */
  #write(payload: Payload): void {
    const { bytes } = payload;
    this.#checksums.append(payload);
    const position = this.#lengthBytes;
    this.#lengthBytes += bytes.length;
    const written: Promise<void> = this.#host
      .fit(bytes.length, () => this.#temp.file.write(bytes, position))
      .catch((error: unknown) => {
        // The next call throws it: nobody awaits this promise by itself.
        this.#failure ??= error;
      })
      .finally(() => {
        payload.release();
        void this.#inFlight.splice(this.#inFlight.indexOf(written), 1);
      });
    this.#inFlight.push(written);
  }

  async #settle(): Promise<void> {
    await Promise.all(this.#inFlight);
    if (this.#failure !== null) throw this.#failure;
  }
}
