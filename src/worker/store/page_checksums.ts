/**
 * Checksums of a block's pages, and the side file that keeps them.
 *
 * One CRC-32C for each page of 64 KiB; the last page may be shorter. Checksums come with the
 * bytes, or are computed when these enter the worker, and are checked before bytes leave it.
 * The side file, little-endian:
 *
 *     offset  size  what
 *     0       8     magic "RPPAGES1"
 *     8       4     page size in bytes, 65536
 *     12      4     count of pages, n
 *     16      8     block id
 *     24      8     length of the block in bytes
 *     32      4n    CRC-32C of each page
 *     32+4n   4     CRC-32C of all bytes before
 *
 * The side file is written whole and renamed into place before its block is. So a committed block
 * has an incomplete side file only after a crash of the machine; then the file's length or last CRC
 * is wrong. A new layout gets a new digit in the magic.
 * @module
 */
import { DecodeError } from "../../base/common/bytes.ts";
import { invariant } from "../../base/common/invariant.ts";
import { PAGE_BYTES } from "../../base/common/limits.ts";
import { pageCountOf } from "../../base/kernels/block_kernel.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import type { Payload } from "../../data_plane/payload.ts";

const MAGIC = 0x3153_4547_4150_5052n; // "RPPAGES1" read as little-endian 64 bits
const HEADER_BYTES = 32;
const FOOTER_BYTES = 4;

export type PageChecksums = {
  readonly blockId: bigint;
  readonly lengthBytes: number;
  readonly crcs: Uint32Array;
  /**
   * For a block that came without checksums: 1 for each page whose checksum is known. A page gets
   * it when it is first read. Left out: all are known.
   */
  readonly known?: Uint8Array;
};

/** Checksums of a block that has none yet. */
export function unknownChecksums(blockId: bigint, lengthBytes: number): PageChecksums {
  const pages = pageCountOf(lengthBytes);
  return { blockId, lengthBytes, crcs: new Uint32Array(pages), known: new Uint8Array(pages) };
}

/** Length of the side file of a block. */
export function sideFileBytes(lengthBytes: number): number {
  return HEADER_BYTES + 4 * pageCountOf(lengthBytes) + FOOTER_BYTES;
}

/**
 * Computes the checksums of a block that is being written. Its bytes come in order, in pieces of
 * any size.
 */
export class PageChecksumBuilder {
  #crcs = new Uint32Array(64);
  #lengthBytes = 0;

  /** @param prefix the checksums of bytes that the block already has */
  constructor(prefix?: PageChecksums) {
    if (prefix === undefined) return;
    this.#crcs = prefix.crcs.slice();
    this.#lengthBytes = prefix.lengthBytes;
  }

  get lengthBytes(): number {
    return this.#lengthBytes;
  }

  /** Adds the next bytes of the block. Their own checksums serve, if they begin with a page. */
  append(payload: Payload): void {
    const { kernel } = dataPlane();
    const { bytes, length: lengthBytes } = payload;
    const pages = pageCountOf(this.#lengthBytes + lengthBytes);
    if (pages > this.#crcs.length) {
      const grown = new Uint32Array(Math.max(pages, this.#crcs.length * 2));
      grown.set(this.#crcs);
      this.#crcs = grown;
    }
    const filled = this.#lengthBytes % PAGE_BYTES;
    const head = filled === 0 ? 0 : Math.min(lengthBytes, PAGE_BYTES - filled);
    if (head > 0) {
      const page = Math.floor(this.#lengthBytes / PAGE_BYTES);
      const before = this.#crcs[page] as number; // page < crcs.length, grown above
      this.#crcs[page] = kernel.crc32c(bytes.subarray(0, head), before);
    }
    if (lengthBytes > head) {
      const crcs = (head === 0 && payload.crcs) || kernel.pageCrcs(bytes.subarray(head));
      this.#crcs.set(crcs, (this.#lengthBytes + head) / PAGE_BYTES);
    }
    this.#lengthBytes += lengthBytes;
  }

  finish(blockId: bigint): PageChecksums {
    const crcs = this.#crcs.slice(0, pageCountOf(this.#lengthBytes));
    return { blockId, lengthBytes: this.#lengthBytes, crcs };
  }
}

/** Encodes the side file. */
export function encodePageChecksums(checksums: PageChecksums): Uint8Array {
  const { blockId, lengthBytes, crcs } = checksums;
  invariant(crcs.length === pageCountOf(lengthBytes), "every page of a block has a checksum");
  const bytes = new Uint8Array(sideFileBytes(lengthBytes));
  const view = new DataView(bytes.buffer);
  view.setBigUint64(0, MAGIC, true);
  view.setUint32(8, PAGE_BYTES, true);
  view.setUint32(12, crcs.length, true);
  view.setBigUint64(16, blockId, true);
  view.setBigUint64(24, BigInt(lengthBytes), true);
  for (const [page, crc] of crcs.entries()) view.setUint32(HEADER_BYTES + 4 * page, crc, true);
  const end = HEADER_BYTES + 4 * crcs.length;
  view.setUint32(end, dataPlane().kernel.crc32c(bytes.subarray(0, end)), true);
  return bytes;
}

/** @throws DecodeError when the bytes are not exactly one whole, undamaged side file */
export function decodePageChecksums(bytes: Uint8Array): PageChecksums {
  if (bytes.length < HEADER_BYTES + FOOTER_BYTES)
    throw new DecodeError(`A checksum file has ${bytes.length} B, fewer than its header`);
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  if (view.getBigUint64(0, true) !== MAGIC) throw new DecodeError("Not a checksum file");
  const pages = view.getUint32(12, true);
  const end = HEADER_BYTES + 4 * pages;
  if (bytes.length !== end + FOOTER_BYTES)
    throw new DecodeError(`A checksum file of ${pages} pages has ${bytes.length} B`);
  if (dataPlane().kernel.crc32c(bytes.subarray(0, end)) !== view.getUint32(end, true))
    throw new DecodeError("A checksum file does not match its own checksum");
  const lengthBytes = Number(view.getBigUint64(24, true));
  if (view.getUint32(8, true) !== PAGE_BYTES || pages !== pageCountOf(lengthBytes))
    throw new DecodeError(`A checksum file has ${pages} pages for a block of ${lengthBytes} B`);
  const crcs = new Uint32Array(pages);
  for (let page = 0; page < pages; page++)
    crcs[page] = view.getUint32(HEADER_BYTES + 4 * page, true);
  return { blockId: view.getBigUint64(16, true), lengthBytes, crcs };
}

/**
 * Compares the checksums of pages with the stored ones. Pages that had none get these.
 * @returns the first page that differs, or -1
 */
export function firstDamagedPage(
  { crcs, known }: PageChecksums,
  firstPage: number,
  found: Uint32Array,
): number {
  for (let at = 0, page = firstPage; at < found.length; at++, page++) {
    const crc = found[at] as number; // within it
    if (known?.[page] === 0) [known[page], crcs[page]] = [1, crc];
    if (crcs[page] !== crc) return page;
  }
  return -1;
}
