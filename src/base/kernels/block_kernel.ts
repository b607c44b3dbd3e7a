/**
 * The block kernel: all that computes on the bytes of blocks, in one call for each chunk. It is in
 * WebAssembly (`asm/block.ts`), with a twin in JavaScript. Each thread has its own instance.
 *
 * A chunk is a ReadResponse or WriteRequest that has nothing but data. Its checksums are the
 * CRC-32C of each page, counted from the data's first byte, little-endian. They are optional, since
 * Alluxio's decoder accepts no further field:
 *
 *     tag <length of the rest> [ C2 3E <length> <checksums> ] 0A <length> <data>
 *
 * An entry of a page table has 8 bytes: the page's CRC, and its complement. Anything else, such as
 * zeros, means that the page is missing.
 * @module
 */
import { LONG_CHUNK_BYTES, PAGE_BYTES } from "../common/limits.ts";

export type Flavour = "wasm" | "js";

/** The tags of the field `chunk` in the two messages. */
export const CHUNK_TAG = { read: 0x0a, write: 0x12 } as const;
export type ChunkTag = (typeof CHUNK_TAG)[keyof typeof CHUNK_TAG];

/** Longer messages are not taken for chunks. No client or worker sends any. */
export const CHUNK_MESSAGE_BYTES_MAX = LONG_CHUNK_BYTES + PAGE_BYTES;
export const PAGE_ENTRY_BYTES = 8;

/** The data are the rest of the message. The checksums are computed, whether or not it has any. */
export type DecodedChunk = { readonly dataOffset: number; readonly crcs: Uint32Array };

/** Bytes may lie anywhere. Those outside the kernel's memory cost WebAssembly a copy. */
export interface BlockKernel {
  readonly flavour: Flavour;
  /** @param seed 0, or the CRC of what came before */
  crc32c(bytes: Uint8Array, seed?: number): number;
  /** One CRC for each page. The last page may be short. */
  pageCrcs(bytes: Uint8Array): Uint32Array;
  /** The CRC of bytes from those of their pages. */
  combineCrcs(crcs: Uint32Array, lengthBytes: number, seed?: number): number;
  /** The part of a chunk's message before its data. @param crcs null: it gets none */
  frameChunk(tag: ChunkTag, dataBytes: number, crcs: Uint32Array | null): Buffer;
  /** Verifies a chunk. @returns null for any other message */
  decodeChunk(message: Uint8Array, tag: ChunkTag): DecodedChunk | "damaged" | null;
  encodePageTable(crcs: Uint32Array): Buffer;
  /** @returns the CRCs of all pages, and a bitmap of those that are present */
  decodePageTable(entries: Uint8Array): { readonly crcs: Uint32Array; readonly bitmap: Uint8Array };
}

export function pageCountOf(lengthBytes: number): number {
  return Math.ceil(lengthBytes / PAGE_BYTES);
}
