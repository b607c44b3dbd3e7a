/**
 * The files of a partial block: a sparse data file with each page at its place, and a page table.
 * In version 2 the data file is not sparse: it was a spare one, and takes the space of the whole
 * block. The table, little-endian:
 *
 *     offset  size  what
 *     0       8     magic "RPPARTS1" or "RPPARTS2"
 *     8       8     id of the partial block
 *     16      8     length of the whole block in bytes
 *     24      4     page size in bytes, 65536
 *     28      4     CRC-32C of all bytes before
 *     32+8i   4     CRC-32C of page i
 *     36+8i   4     its complement; anything else, such as zeros, means that the page is missing
 *
 * A page's entry is written after its bytes, so kill -9 leaves no entry without them. Nothing is
 * synced: after a power cut an entry may stand for zeros or for bytes of another block, which the
 * check of each read finds.
 * @module
 */
import { DecodeError } from "../../base/common/bytes.ts";
import { RockpoolError } from "../../base/common/errors.ts";
import type { BlockId } from "../../base/common/ids.ts";
import { PAGE_BYTES } from "../../base/common/limits.ts";
import { PAGE_ENTRY_BYTES, pageCountOf } from "../../base/kernels/block_kernel.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import type { Payload } from "../../data_plane/payload.ts";
import type { Disk, DiskFile } from "./disk.ts";
import { PageChecksumBuilder, type PageChecksums } from "./page_checksums.ts";

const MAGICS = { sparse: "RPPARTS1", allocated: "RPPARTS2" };
const HEADER_BYTES = 32;

/** The cached pages of a block. */
export class PageSet {
  readonly blockBytes: number;
  readonly #bits: Uint8Array;
  #bytes = 0;

  /** @param bitmap of the pages that are cached already */
  constructor(blockBytes: number, bitmap: Uint8Array = new Uint8Array(0)) {
    this.blockBytes = blockBytes;
    this.#bits = new Uint8Array(Math.ceil(pageCountOf(blockBytes) / 8));
    for (const [at, byte] of bitmap.entries())
      for (let bits = byte, page = 8 * at; bits !== 0; bits >>= 1, page++)
        if (bits & 1) this.add(page);
  }

  get bytes(): number {
    return this.#bytes;
  }

  has(page: number): boolean {
    return ((this.#bits[page >> 3] ?? 0) & (1 << (page & 7))) !== 0;
  }

  add(page: number): void {
    if (this.has(page)) return;
    this.#bits[page >> 3] = (this.#bits[page >> 3] ?? 0) | (1 << (page & 7));
    this.#bytes += Math.min(PAGE_BYTES, this.blockBytes - page * PAGE_BYTES);
  }

  /** Adds the pages of a span that begins with one. */
  addSpan(startBytes: number, lengthBytes: number): void {
    const endPage = pageCountOf(startBytes + lengthBytes);
    for (let page = startBytes / PAGE_BYTES; page < endPage; page++) this.add(page);
  }

  /** End of the cached or missing bytes from a position on, at most `limitBytes`. */
  endOf(kind: "cached" | "missing", positionBytes: number, limitBytes: number): number {
    let page = Math.floor(positionBytes / PAGE_BYTES);
    while (page * PAGE_BYTES < limitBytes && this.has(page) === (kind === "cached")) page++;
    return Math.max(positionBytes, Math.min(limitBytes, page * PAGE_BYTES));
  }
}

export type PageTable = {
  readonly checksums: PageChecksums;
  readonly pages: PageSet;
  /** Whether the data file takes the space of the whole block. */
  readonly isAllocated: boolean;
};

const positionOfEntry = (page: number) => HEADER_BYTES + PAGE_ENTRY_BYTES * page;

function emptyTable(id: BlockId, blockBytes: number, isAllocated: boolean): Buffer {
  const table = Buffer.alloc(positionOfEntry(pageCountOf(blockBytes)));
  table.write(isAllocated ? MAGICS.allocated : MAGICS.sparse, "latin1");
  table.writeBigUInt64LE(id, 8);
  table.writeBigUInt64LE(BigInt(blockBytes), 16);
  table.writeUInt32LE(PAGE_BYTES, 24);
  table.writeUInt32LE(dataPlane().kernel.crc32c(table.subarray(0, 28)), 28);
  return table;
}

/** @throws DecodeError when the header is damaged, or the table has another length */
export function decodePageTable(bytes: Uint8Array): PageTable {
  const table = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const magic = table.toString("latin1", 0, 8);
  if (table.length < HEADER_BYTES || !Object.values(MAGICS).includes(magic))
    throw new DecodeError("Not a page table");
  if (dataPlane().kernel.crc32c(table.subarray(0, 28)) !== table.readUInt32LE(28))
    throw new DecodeError("A page table does not match its own checksum");
  const lengthBytes = Number(table.readBigUInt64LE(16));
  const count = pageCountOf(lengthBytes);
  if (table.readUInt32LE(24) !== PAGE_BYTES || table.length !== positionOfEntry(count))
    throw new DecodeError(`A page table has ${table.length} B for a block of ${lengthBytes} B`);
  const { crcs, bitmap } = dataPlane().kernel.decodePageTable(table.subarray(HEADER_BYTES));
  const pages = new PageSet(lengthBytes, bitmap);
  const checksums = { blockId: table.readBigUInt64LE(8), lengthBytes, crcs };
  return { pages, checksums, isAllocated: magic === MAGICS.allocated };
}

/** @returns their checksums */
async function writePages(
  id: BlockId,
  to: DiskFile,
  firstPage: number,
  pieces: readonly Payload[],
) {
  const builder = new PageChecksumBuilder();
  for (const piece of pieces) {
    await to.write(piece.bytes, firstPage * PAGE_BYTES + builder.lengthBytes);
    builder.append(piece);
  }
  return builder.finish(id).crcs;
}

export class PageWriter {
  readonly #id: BlockId;
  readonly #data: DiskFile;
  readonly #table: DiskFile;
  readonly #ownsData: boolean;

  /** @param ownsData false for the data file of readers, which is closed with them */
  constructor(id: BlockId, data: DiskFile, table: DiskFile, ownsData = true) {
    this.#ownsData = ownsData;
    this.#id = id;
    this.#data = data;
    this.#table = table;
  }

  /** Writes whole pages. @returns their checksums */
  async write(firstPage: number, pieces: readonly Payload[]): Promise<Uint32Array> {
    const crcs = await writePages(this.#id, this.#data, firstPage, pieces);
    await this.#table.write(dataPlane().kernel.encodePageTable(crcs), positionOfEntry(firstPage));
    return crcs;
  }

  async close(): Promise<void> {
    await Promise.all([this.#ownsData && this.#data.close(), this.#table.close()]);
  }
}

type Paths = { readonly data: string; readonly table: string };

export class PartialFiles {
  readonly #id: BlockId;
  readonly #paths: Paths;
  readonly #disk: Disk;

  constructor(id: BlockId, paths: Paths, disk: Disk) {
    this.#id = id;
    this.#paths = paths;
    this.#disk = disk;
  }

  /**
   * Makes the files with the first pages, and leaves them open for further ones.
   * @param reuse may put a file of the block's length in the place of the data file, and open it
   */
  async create(
    blockBytes: number,
    firstPage: number,
    pieces: readonly Payload[],
    reuse?: () => Promise<DiskFile | undefined>,
  ) {
    // This empties any table that a former block of this id has left.
    const table = await this.#disk.open(this.#paths.table, "create");
    let file: DiskFile | undefined;
    try {
      file = await reuse?.();
      const isAllocated = file !== undefined;
      file ??= await this.#disk.open(this.#paths.data, "create");
      const crcs = new Uint32Array(pageCountOf(blockBytes));
      const written = await writePages(this.#id, file, firstPage, pieces);
      crcs.set(written, firstPage);
      const bytes = emptyTable(this.#id, blockBytes, isAllocated);
      bytes.set(dataPlane().kernel.encodePageTable(written), positionOfEntry(firstPage));
      await table.write(bytes, 0);
      const checksums = { blockId: this.#id, lengthBytes: blockBytes, crcs };
      const writer = new PageWriter(this.#id, file, table, false);
      return { open: { file, checksums }, writer, isAllocated };
    } catch (error) {
      await Promise.allSettled([table.close(), file?.close()]);
      throw error;
    }
  }

  async openWriter(): Promise<PageWriter> {
    const data = await this.#disk.open(this.#paths.data, "reuse");
    try {
      return new PageWriter(this.#id, data, await this.#disk.open(this.#paths.table, "reuse"));
    } catch (error) {
      await data.close();
      throw error;
    }
  }

  async sync(): Promise<void> {
    const file = await this.#disk.open(this.#paths.data, "reuse");
    await file.sync().finally(() => file.close());
  }

  /** @throws RockpoolError DATA_LOSS when the table is damaged, NOT_FOUND when there is none */
  async readTable(): Promise<PageTable> {
    try {
      const table = decodePageTable(await this.#disk.readAll(this.#paths.table));
      if (table.checksums.blockId !== this.#id) throw new DecodeError("It is of another block");
      return table;
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error;
      const text = `The page table ${this.#paths.table} is damaged: ${error.message}`;
      throw new RockpoolError("DATA_LOSS", text, "Its pages are fetched again", { cause: error });
    }
  }
}
