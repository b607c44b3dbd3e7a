/**
 * Reads one block: whole pages go into a slot of kernel memory, are compared with their checksums
 * there, and only then given to the caller.
 *
 * The block is not evicted until the reader is closed. The caller never sees bytes of a page that
 * does not match its checksum: the block goes to quarantine, and the read fails with DATA_LOSS.
 * @module
 */
import { isRockpoolError, RockpoolError } from "../../common/errors.ts";
import type { BlockId } from "../../common/ids.ts";
import { invariant } from "../../common/invariant.ts";
import { PAGE_BYTES, SLOT_BYTES } from "../../common/limits.ts";
import type { Kernels } from "../../kernels/kernels.ts";
import { SLOT_HEADROOM_BYTES, type Slot, type SlotPool } from "../../kernels/slot_pool.ts";
import type { DiskFile } from "./disk.ts";
import type { CachedPages } from "./page_cache.ts";
import type { PageChecksums } from "./page_checksums.ts";
import { learnChecksums, pageCountOf } from "./page_checksums.ts";

export type OpenBlock = {
  readonly file: Pick<DiskFile, "read" | "readNow" | "close"> & {
    /** For a file in an under store: gets the bytes of the next `read` at this position. */
    fetch?(positionBytes: number): Promise<unknown>;
  };
  readonly checksums: PageChecksums;
  /** Where the block begins in its file. Left out: 0. */
  readonly offsetBytes?: number | undefined;
  /** Left out: nobody knows which pages are in memory. */
  readonly cached?: CachedPages | undefined;
};

/** Longest read on the main thread. It takes about as long as passing it to another one. */
const NOW_BYTES_MAX = 4 * PAGE_BYTES;

export interface ReaderHost {
  /** Takes the block out of service, because it is damaged or its device fails. */
  damaged(reason: string): Promise<void>;
  closed(servedBytes: number): Promise<void>;
}

/** Views into a slot: verified bytes, and the ReadResponse that ends with them. */
export type Chunk = { readonly data: Buffer; readonly message: Buffer };

const NO_CHUNK: Chunk = { data: Buffer.alloc(0), message: Buffer.alloc(0) };

export class BlockReader {
  readonly blockId: BlockId;
  readonly lengthBytes: number;
  readonly #open: OpenBlock;
  readonly #kernels: Kernels;
  readonly #host: ReaderHost;
  #servedBytes = 0;
  #isClosed = false;

  constructor(options: {
    readonly open: OpenBlock;
    readonly blockId: BlockId;
    readonly kernels: Kernels;
    readonly host: ReaderHost;
  }) {
    this.#open = options.open;
    this.blockId = options.blockId;
    this.lengthBytes = options.open.checksums.lengthBytes;
    this.#kernels = options.kernels;
    this.#host = options.host;
  }

  /** Whether the block lies in an under store: `fetch` should then precede each `read`. */
  get isFar(): boolean {
    return this.#open.file.fetch !== undefined;
  }

  /** Waits for the bytes of the next read, so that its slot is not held meanwhile. */
  async fetch(positionBytes: number): Promise<void> {
    await this.#open.file.fetch?.(positionBytes - (positionBytes % PAGE_BYTES));
  }

  /**
   * Reads verified bytes from `positionBytes` on: at most `maxBytes`, and not beyond the slot's
   * size or the block's end.
   * @returns a view into the slot, at least one byte long when the position is inside the block
   * @throws RockpoolError DATA_LOSS when the bytes are damaged
   */
  async read(slot: Slot, positionBytes: number, maxBytes: number): Promise<Uint8Array> {
    return (await this.readChunk(slot, positionBytes, maxBytes)).data;
  }

  /** As `read`, for bytes that are sent to a client. */
  async readChunk(slot: Slot, positionBytes: number, maxBytes: number): Promise<Chunk> {
    invariant(!this.#isClosed, "a closed block is not read");
    const firstPage = Math.floor(positionBytes / PAGE_BYTES);
    const start = firstPage * PAGE_BYTES;
    const wanted = Math.min(positionBytes + maxBytes, this.lengthBytes);
    const end = Math.min(
      Math.ceil(wanted / PAGE_BYTES) * PAGE_BYTES,
      this.lengthBytes,
      start + SLOT_BYTES,
    );
    if (end <= positionBytes) return NO_CHUNK;
    const lengthBytes = end - start;
    const got = await this.#readPages(slot, start, lengthBytes);
    if (got < lengthBytes)
      throw await this.#damage(`it ends ${lengthBytes - got} B early, at ${start + got}`);
    const { checksums } = this.#open;
    const { offsetBytes } = slot;
    learnChecksums(this.#kernels, checksums, { offsetBytes, lengthBytes, firstPage });
    const dataBytes = Math.min(end, wanted) - positionBytes;
    const headerBytes = this.#kernels.frameChunkInMemory({
      offsetBytes,
      lengthBytes,
      pageBytes: PAGE_BYTES,
      crcs: checksums.crcs.subarray(firstPage, pageCountOf(end)),
      dataOffset: offsetBytes + positionBytes - start,
      dataBytes,
    });
    if (headerBytes < 0)
      throw await this.#damage(`page ${firstPage + ~headerBytes} does not match its checksum`);
    this.#servedBytes += dataBytes;
    const at = SLOT_HEADROOM_BYTES + positionBytes - start;
    const message = slot.withHeadroom.subarray(at - headerBytes, at + dataBytes);
    return { data: message.subarray(headerBytes), message };
  }

  /** Whether all pages are probably in the system's cache. */
  get isInMemory(): boolean {
    return this.#open.cached?.holds(0, pageCountOf(this.lengthBytes)) ?? false;
  }

  /** Counts bytes that another process has read from the block's file. */
  noteRead(startBytes: number, lengthBytes: number): void {
    const { cached } = this.#open;
    const page = Math.floor(startBytes / PAGE_BYTES);
    const count = pageCountOf(Math.min(startBytes + lengthBytes, this.lengthBytes)) - page;
    cached?.use(page, count, cached.holds(page, count) ? 0 : count * PAGE_BYTES);
    this.#servedBytes += lengthBytes;
  }

  /** Where the block begins in its file. */
  get offsetBytes(): number {
    return this.#open.offsetBytes ?? 0;
  }

  get checksums(): PageChecksums {
    return this.#open.checksums;
  }

  /** The stored checksum of a page. */
  pageCrc(page: number): number {
    const crc = this.#open.checksums.crcs[page];
    invariant(crc !== undefined, "every page of a block has a checksum");
    return crc;
  }

  async #readPages(slot: Slot, start: number, lengthBytes: number): Promise<number> {
    const { file, cached, offsetBytes = 0 } = this.#open;
    const into = slot.bytes.subarray(0, lengthBytes);
    const page = start / PAGE_BYTES;
    const count = Math.ceil(lengthBytes / PAGE_BYTES);
    try {
      if (
        file.readNow !== undefined &&
        lengthBytes <= NOW_BYTES_MAX &&
        cached?.holds(page, count)
      ) {
        const got = cached.cache.read(() => file.readNow?.(into, offsetBytes + start) ?? 0);
        cached.use(page, count, 0);
        return got;
      }
      const got = await file.read(into, offsetBytes + start);
      cached?.use(page, count, got);
      return got;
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
export async function readAll(
  reader: BlockReader,
  slots: SlotPool,
  signal: AbortSignal,
): Promise<boolean> {
  for (let at = 0; at < reader.lengthBytes; ) {
    if (signal.aborted) return false;
    const slot = slots.take() ?? (await slots.whenFree());
    try {
      at += (await reader.read(slot, at, SLOT_BYTES)).length;
    } finally {
      slots.release(slot);
    }
  }
  return true;
}
