/**
 * Reads one block: whole pages go into a buffer, are compared with their checksums there, and only
 * then given to the caller.
 *
 * The block is not evicted until the reader is closed. The caller never sees bytes of a page that
 * does not match its checksum: the block goes to quarantine, and the read fails with DATA_LOSS.
 * Only a caller whose own receiver compares them may get pages unseen, with their stored checksums.
 * @module
 */
import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import { type BlockId, isPartialId } from "../../base/common/ids.ts";
import { invariant } from "../../base/common/invariant.ts";
import { CHUNK_BYTES, PAGE_BYTES } from "../../base/common/limits.ts";
import { pageCountOf } from "../../base/kernels/block_kernel.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import { Payload } from "../../data_plane/payload.ts";
import type { BlockEntry } from "./block_entry.ts";
import type { DiskFile } from "./disk.ts";
import type { PageChecksums } from "./page_checksums.ts";
import { firstDamagedPage } from "./page_checksums.ts";

export type OpenBlock = {
  readonly file: Pick<DiskFile, "read" | "readNow" | "readCached" | "close"> & {
    /** For a file in an under store: gets the bytes of the next `read` at this position. */
    fetch?(positionBytes: number): Promise<unknown>;
  };
  readonly checksums: PageChecksums;
  /** Where the block begins in its file. Left out: 0. */
  readonly offsetBytes?: number | undefined;
  /** Whether its file system is in memory, so that a read cannot stall. Left out: false. */
  readonly isInMemory?: boolean;
};

/** With data threads, the longest read on the main thread. Passing it on would take as long. */
const NOW_BYTES_MAX = 4 * PAGE_BYTES;

export interface ReaderHost {
  /** Takes the block out of service, because it is damaged or its device fails. */
  damaged(reason: string): Promise<void>;
  closed(servedBytes: number): Promise<void>;
  /** Whether the file may hold bytes of another block, which must not leave the worker. */
  readonly mayBeStale?: boolean;
  /** Called when this reader has compared all pages. */
  verified?(): void;
}

/**
 * Files and cells of packs are reused. So another block's bytes may be in the missing pages of a
 * partial block that is not sparse, and in any page after a power loss.
 */
export function trustOf(entry: BlockEntry, { checksums }: OpenBlock) {
  const isAllocated = isPartialId(entry.id) && entry.lengthBytes === checksums.lengthBytes;
  const verified = () => {
    entry.isVerified = true;
  };
  return { mayBeStale: isAllocated || !entry.isVerified, verified };
}

export class BlockReader {
  readonly blockId: BlockId;
  readonly lengthBytes: number;
  readonly #open: OpenBlock;
  readonly #host: ReaderHost;
  #servedBytes = 0;
  /** The bytes before it have been compared with their checksums. */
  #verifiedBytes = 0;
  #isClosed = false;

  constructor(options: {
    readonly open: OpenBlock;
    readonly blockId: BlockId;
    readonly host: ReaderHost;
  }) {
    this.#open = options.open;
    this.blockId = options.blockId;
    this.lengthBytes = options.open.checksums.lengthBytes;
    this.#host = options.host;
  }

  /** For a block in an under store: gets the bytes of the next read. */
  async fetch(positionBytes: number): Promise<void> {
    await this.#open.file.fetch?.(positionBytes - (positionBytes % PAGE_BYTES));
  }

  /**
   * Reads verified bytes from `positionBytes` on: at most `maxBytes`, and not beyond a chunk of
   * whole pages or the block's end. At least one, when the position is inside the block.
   * @param isVerifiedLater whether whole pages may come unseen, with their stored checksums
   * @throws RockpoolError DATA_LOSS when the bytes are damaged
   */
  async read(positionBytes: number, maxBytes: number, isVerifiedLater = false): Promise<Payload> {
    invariant(!this.#isClosed, "a closed block is not read");
    const firstPage = Math.floor(positionBytes / PAGE_BYTES);
    const start = firstPage * PAGE_BYTES;
    const wanted = Math.min(positionBytes + maxBytes, this.lengthBytes);
    const end = Math.min(
      pageCountOf(wanted) * PAGE_BYTES,
      this.lengthBytes,
      start + this.#chunkBytes,
    );
    if (end <= positionBytes) return Payload.of(new Uint8Array(0));
    const plane = dataPlane();
    using pages = plane.pool.allocate(end - start);
    const got = await this.#readPages(pages.bytes, start);
    if (got < pages.length)
      throw await this.#damage(`it ends ${pages.length - got} B early, at ${start + got}`);
    const { checksums } = this.#open;
    const isTrusted = checksums.known === undefined && this.#host.mayBeStale !== true;
    const isUnseen = isVerifiedLater && isTrusted && start === positionBytes && end <= wanted;
    if (isUnseen) pages.crcs = checksums.crcs.slice(firstPage, pageCountOf(end));
    const damaged = firstDamagedPage(checksums, firstPage, await plane.crcsOf(pages));
    if (damaged >= 0) throw await this.#damage(`page ${damaged} does not match its checksum`);
    if (!isUnseen) this.#noteVerified(start, end);
    const payload = pages.slice(positionBytes - start, wanted - start);
    this.#servedBytes += payload.length;
    return payload;
  }

  /** The verified bytes of a range, as far as the block has them. The consumer releases each. */
  async *pieces(startBytes = 0, wantedEnd = Infinity): AsyncGenerator<Payload, void, undefined> {
    const endBytes = Math.min(wantedEnd, this.lengthBytes);
    for (let at = startBytes; at < endBytes;) {
      const piece = await this.read(at, endBytes - at);
      at += piece.length;
      yield piece;
    }
  }

  #noteVerified(startBytes: number, endBytes: number): void {
    if (startBytes <= this.#verifiedBytes) this.#verifiedBytes = endBytes;
    if (this.#verifiedBytes === this.lengthBytes) this.#host.verified?.();
  }

  get #chunkBytes(): number {
    const isInStore = this.#open.file.fetch !== undefined;
    return isInStore ? CHUNK_BYTES : dataPlane().pool.streamChunkBytes;
  }

  get checksums(): PageChecksums {
    return this.#open.checksums;
  }

  async #readPages(into: Buffer, start: number): Promise<number> {
    const { file, isInMemory = false, offsetBytes = 0 } = this.#open;
    const isWorthPassing = into.length > NOW_BYTES_MAX && dataPlane().threads.length > 0;
    try {
      if (isInMemory && !isWorthPassing && file.readNow !== undefined)
        return file.readNow(into, offsetBytes + start);
      if (!isWorthPassing && file.readCached?.(into, offsetBytes + start)) return into.length;
      return await file.read(into, offsetBytes + start);
    } catch (error) {
      if (!isRockpoolError(error, "DATA_LOSS")) throw error;
      throw await this.#damage(error.message);
    }
  }

  async #damage(reason: string): Promise<RockpoolError> {
    await this.#host.damaged(reason);
    return new RockpoolError(
      "DATA_LOSS",
      `Block ${this.blockId} is damaged on this worker: ${reason}`,
      "Read another copy; the event blockQuarantined in the worker's log says where the damaged one is",
    );
  }

  /** Allows the block to be evicted again. Safe to call twice. */
  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    await this.#host.closed(this.#servedBytes);
  }
}

/** Passes every page through its check. @returns false when the signal has ended that */
export async function readAll(reader: BlockReader, signal: AbortSignal): Promise<boolean> {
  for await (const piece of reader.pieces()) {
    piece.release();
    if (signal.aborted) return false;
  }
  return true;
}
