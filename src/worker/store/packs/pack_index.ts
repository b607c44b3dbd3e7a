/**
 * The format of packs, and the index of one pack in memory.
 *
 * `packs/<size>` is an array of cells of that many bytes. A block begins at the start of its cell.
 * `packs/<size>.index` has one record for each cell, little-endian:
 *
 *     offset  size  what
 *     0       8     magic "RPPACKS1"
 *     8             the records, each of them:
 *       +0    8       block id
 *       +8    4       length of the block in bytes; 0 for a free cell
 *       +12   4n      CRC-32C of each page of 64 KiB; n is the number of pages in a cell
 *       +12+4n 4      CRC-32C of the record's bytes before; if it differs, the cell is free
 *
 * The empty file `packs/<size>.written` says that the pack has got blocks that no under store had.
 *
 * A new layout gets a new digit in the magic.
 * @module
 */
import type { BlockId } from "../../../base/common/ids.ts";
import { pageCountOf } from "../../../base/kernels/block_kernel.ts";
import { dataPlane } from "../../../data_plane/current_plane.ts";
import type { PageChecksums } from "../page_checksums.ts";

export const PACK_MAGIC = Buffer.from("RPPACKS1", "latin1");
const LENGTH_AT = 8;
const CRCS_AT = 12;
const STEP_BYTES_MIN = 256;

/** The size of a block's cell. There are 16 sizes between two powers of two. */
export function cellBytesOf(lengthBytes: number): number {
  const stepBytes = Math.max(STEP_BYTES_MIN, 2 ** (31 - Math.clz32(lengthBytes)) / 16);
  return Math.ceil(lengthBytes / stepBytes) * stepBytes;
}

export class PackIndex {
  readonly #cellBytes: number;
  readonly #recordBytes: number;
  /** The bytes of the file, and zeros behind them. */
  #image = Buffer.from(PACK_MAGIC);

  constructor(cellBytes: number) {
    this.#cellBytes = cellBytes;
    this.#recordBytes = CRCS_AT + 4 * pageCountOf(cellBytes) + 4;
  }

  /** Takes over a file's bytes. @returns the number of records; 0 for another format */
  load(file: Uint8Array): number {
    if (!PACK_MAGIC.equals(file.subarray(0, PACK_MAGIC.length))) return 0;
    this.#image = Buffer.from(file);
    return Math.floor((file.length - PACK_MAGIC.length) / this.#recordBytes);
  }

  /** Where the record of a cell begins in the file. */
  positionOf(cell: number): number {
    return PACK_MAGIC.length + cell * this.#recordBytes;
  }

  /** A view of a record. The index grows to have it. */
  recordOf(cell: number): Buffer {
    const end = this.positionOf(cell + 1);
    if (end > this.#image.length) this.#image = Buffer.concat([this.#image], 2 * end);
    return this.#image.subarray(end - this.#recordBytes, end);
  }

  idOf(cell: number): BlockId {
    return this.#image.readBigUInt64LE(this.positionOf(cell)) as BlockId; // written as one
  }

  lengthOf(cell: number): number {
    return this.#image.readUInt32LE(this.positionOf(cell) + LENGTH_AT);
  }

  checksumsOf(cell: number, blockId: BlockId): PageChecksums {
    const lengthBytes = this.lengthOf(cell);
    const crcs = new Uint32Array(pageCountOf(lengthBytes));
    const at = this.positionOf(cell) + CRCS_AT;
    for (let page = 0; page < crcs.length; page++)
      crcs[page] = this.#image.readUInt32LE(at + 4 * page);
    return { blockId, lengthBytes, crcs };
  }

  /** Whether a loaded record describes a block. */
  isValid(cell: number): boolean {
    const record = this.recordOf(cell);
    return (
      cellBytesOf(this.lengthOf(cell)) === this.#cellBytes &&
      dataPlane().kernel.crc32c(record.subarray(0, -4)) === record.readUInt32LE(record.length - 4)
    );
  }

  /** Fills in the record of a block. */
  set(cell: number, id: BlockId, lengthBytes: number, crcs: Uint32Array): void {
    const record = this.recordOf(cell);
    record.writeBigUInt64LE(id);
    record.writeUInt32LE(lengthBytes, LENGTH_AT);
    for (let page = 0; page < pageCountOf(this.#cellBytes); page++)
      record.writeUInt32LE(crcs[page] ?? 0, CRCS_AT + 4 * page);
    record.writeUInt32LE(dataPlane().kernel.crc32c(record.subarray(0, -4)), record.length - 4);
  }
}
