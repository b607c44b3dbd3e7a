/**
 * A block whose file is written by a client process on the same machine. The worker gives it the
 * path.
 * @module
 */
import { isRockpoolError } from "../../base/common/errors.ts";
import type { BlockId } from "../../base/common/ids.ts";
import { CHUNK_BYTES } from "../../base/common/limits.ts";
import type { Payload } from "../../data_plane/payload.ts";
import type { BlockDirectory } from "./block_meta.ts";
import type { WriterHost } from "./block_writer.ts";
import type { DiskFile } from "./disk.ts";
import { checksumsOfFile } from "./local_checksums.ts";
import { copyBegun, type OverflowWriter } from "./overflow/overflow_file.ts";
import type { PageChecksums } from "./page_checksums.ts";

export interface LocalWriterHost extends WriterHost {
  readonly reservedBytes: () => number;
}

export type LocalBlockParts = {
  readonly path: string;
  readonly blockId: BlockId;
  readonly directory: BlockDirectory;
  readonly host: LocalWriterHost;
  readonly isSynced: boolean;
  /** Whether the client sends the rest to the worker when it is refused more space. */
  readonly mayOverflow: boolean;
};

export class LocalBlock {
  readonly #parts: LocalBlockParts;
  /** Open once the worker writes the rest of the block. */
  #rest: DiskFile | null = null;
  #isOver = false;

  constructor(parts: LocalBlockParts) {
    this.#parts = parts;
    parts.directory.promised.add(parts.path, parts.host.reservedBytes);
  }

  get path(): string {
    return this.#parts.path;
  }

  /** Reserves more space. @throws RockpoolError RESOURCE_EXHAUSTED */
  async reserve(moreBytes: number): Promise<void> {
    await this.#parts.host.extend(moreBytes);
    await this.makeFree(moreBytes);
  }

  /**
   * Evicts blocks until the disk has the reserved space, beside that of other such clients. Once
   * the client writes, the worker cannot free space for it, and its write fails on a full disk. If
   * no space can be made, the client may go on all the same: it may need less than it reserved.
   * @throws RockpoolError RESOURCE_EXHAUSTED instead, if the block may overflow
   */
  async makeFree(lengthBytes: number): Promise<void> {
    const { host, directory, mayOverflow } = this.#parts;
    // The checksums need space, too, and at the commit the client cannot go on elsewhere.
    const bytes = lengthBytes + (mayOverflow ? CHUNK_BYTES : 0);
    try {
      await host.fit(bytes, () => directory.requireFree(bytes, this.path));
    } catch (error) {
      if (mayOverflow || !isRockpoolError(error, "RESOURCE_EXHAUSTED")) throw error;
    }
  }

  async lengthBytes(): Promise<number> {
    return (await this.#openRest()).lengthBytes();
  }

  async #openRest(): Promise<DiskFile> {
    this.#rest ??= await this.#parts.directory.reopenTemp(this.path);
    return this.#rest;
  }

  /**
   * Writes bytes that the client sends instead of writing them by itself.
   * @throws RockpoolError RESOURCE_EXHAUSTED
   */
  async write({ bytes }: Payload, positionBytes: number): Promise<void> {
    const { host } = this.#parts;
    const file = await this.#openRest();
    const missing = positionBytes + bytes.length - host.reservedBytes();
    if (missing > 0) await host.extend(missing);
    await host.fit(bytes.length, () => file.write(bytes, positionBytes));
  }

  async copyTo(writer: OverflowWriter, lengthBytes: number): Promise<void> {
    await copyBegun(await this.#parts.host.openTemp(), writer, lengthBytes);
  }

  async #closeRest(): Promise<void> {
    const rest = this.#rest;
    this.#rest = null;
    await rest?.close();
  }

  /** Reads the file once to compute its checksums, and completes the block. @returns its length */
  async commit(): Promise<number> {
    this.#parts.directory.promised.remove(this.path);
    await this.#closeRest();
    await this.#parts.directory.sealTemp(this.path);
    const checksums = await this.#checksums();
    await this.#parts.host.publish(checksums);
    this.#isOver = true;
    return checksums.lengthBytes;
  }

  async #checksums(): Promise<PageChecksums> {
    const { blockId, host, isSynced } = this.#parts;
    const file = await host.openTemp();
    try {
      const lengthBytes = await file.lengthBytes();
      const missing = lengthBytes - host.reservedBytes();
      if (missing > 0) await host.extend(missing);
      if (isSynced) await file.sync();
      return await checksumsOfFile(blockId, file, lengthBytes);
    } finally {
      await file.close();
    }
  }

  async abort(): Promise<void> {
    if (this.#isOver) return;
    this.#parts.directory.promised.remove(this.path);
    this.#isOver = true;
    try {
      await this.#closeRest();
    } finally {
      await this.#parts.host.discard();
    }
  }
}
