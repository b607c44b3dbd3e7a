/**
 * Calls `asm/block.ts`. Its memory is shared, and begins with a region for each thread:
 *
 *     0x00000   64 KiB  scratch of asm/crc32c.ts; the first region also has its tables
 *     0x10000   64 KiB  CRCS: checksums, as arguments and results
 *     0x20000   68 KiB  OUTPUT: the head of a chunk, or a bitmap
 *     0x40000  4.1 MiB  COPY: bytes that lie outside the memory
 * @module
 */
import blockWasm from "../../../dist/kernels/block.wasm";
import { invariant } from "../common/invariant.ts";
import { PAGE_BYTES } from "../common/limits.ts";
import {
  type BlockKernel,
  CHUNK_MESSAGE_BYTES_MAX,
  type ChunkTag,
  PAGE_ENTRY_BYTES,
  pageCountOf,
} from "./block_kernel.ts";
import { copyBytes, copyOf } from "./copy_bytes.ts";

const CRCS = 0x10000;
const CRCS_MAX = 0x4000;
const OUTPUT = 0x20000;
const COPY = 0x40000;
const COPY_BYTES = CHUNK_MESSAGE_BYTES_MAX;
/** Bytes that are copied in for a checksum come in pieces that stay in the CPU's cache. */
const PIECE_BYTES = 256 * 1024;
export const REGION_BYTES = COPY + COPY_BYTES;

type Exports = {
  init(): void;
  moveScratch(to: number): void;
  crc32c(from: number, length: number, seed: number): number;
  pageCrcs(from: number, length: number, pageBytes: number, crcs: number): void;
  combineCrcs(crcs: number, length: number, pageBytes: number, seed: number): number;
  frameChunk(into: number, tag: number, dataBytes: number, crcs: number, count: number): number;
  decodeChunk(from: number, length: number, tag: number, pageBytes: number, crcs: number): number;
  encodePageTable(crcs: number, count: number, entries: number): void;
  decodePageTable(entries: number, count: number, crcs: number, bitmap: number): void;
};

let compiled: WebAssembly.Module | undefined;

export class WasmBlockKernel implements BlockKernel {
  readonly flavour = "wasm";
  readonly #exports: Exports;
  readonly #crcs: Uint32Array;
  readonly #output: Buffer;
  readonly #copy: Buffer;

  /** @param region one that no other thread uses, from 0 on */
  constructor(memory: WebAssembly.Memory, region: number) {
    invariant(pageCountOf(COPY_BYTES) <= CRCS_MAX, "the checksums of a chunk fit into CRCS");
    compiled ??= new WebAssembly.Module(blockWasm);
    const { exports } = new WebAssembly.Instance(compiled, { env: { memory } });
    this.#exports = exports as unknown as Exports; // the tests check them
    const start = region * REGION_BYTES;
    this.#exports.init();
    this.#exports.moveScratch(start);
    this.#crcs = new Uint32Array(memory.buffer, start + CRCS, CRCS_MAX);
    this.#output = Buffer.from(memory.buffer, start + OUTPUT, COPY - OUTPUT);
    this.#copy = Buffer.from(memory.buffer, start + COPY, COPY_BYTES);
  }

  /** The address of bytes, or of their copy. */
  #address(bytes: Uint8Array): number {
    if (bytes.buffer === this.#copy.buffer) return bytes.byteOffset;
    copyBytes(bytes, this.#copy);
    return this.#copy.byteOffset;
  }

  #pieceBytesOf({ buffer }: Uint8Array): number {
    return buffer === this.#copy.buffer ? COPY_BYTES : PIECE_BYTES;
  }

  crc32c(bytes: Uint8Array, seed = 0): number {
    const pieceBytes = this.#pieceBytesOf(bytes);
    let crc = seed;
    for (let at = 0; at < bytes.length; at += pieceBytes) {
      const piece = bytes.subarray(at, at + pieceBytes);
      crc = this.#exports.crc32c(this.#address(piece), piece.length, crc);
    }
    return crc >>> 0;
  }

  pageCrcs(bytes: Uint8Array): Uint32Array {
    const pieceBytes = this.#pieceBytesOf(bytes);
    const crcs = new Uint32Array(pageCountOf(bytes.length));
    for (let at = 0; at < bytes.length; at += pieceBytes) {
      const piece = bytes.subarray(at, at + pieceBytes);
      this.#exports.pageCrcs(this.#address(piece), piece.length, PAGE_BYTES, this.#crcs.byteOffset);
      crcs.set(this.#crcs.subarray(0, pageCountOf(piece.length)), at / PAGE_BYTES);
    }
    return crcs;
  }

  combineCrcs(crcs: Uint32Array, lengthBytes: number, seed = 0): number {
    invariant(crcs.length === pageCountOf(lengthBytes), "every page has its CRC");
    let crc = seed;
    for (let page = 0; page < crcs.length; page += CRCS_MAX) {
      this.#crcs.set(crcs.subarray(page, page + CRCS_MAX));
      const bytes = Math.min(lengthBytes - page * PAGE_BYTES, CRCS_MAX * PAGE_BYTES);
      crc = this.#exports.combineCrcs(this.#crcs.byteOffset, bytes, PAGE_BYTES, crc);
    }
    return crc >>> 0;
  }

  frameChunk(tag: ChunkTag, dataBytes: number, crcs: Uint32Array | null): Buffer {
    if (crcs !== null) this.#crcs.set(crcs);
    const [into, from] = [this.#output.byteOffset, this.#crcs.byteOffset];
    const headBytes = this.#exports.frameChunk(into, tag, dataBytes, from, crcs?.length ?? 0);
    return copyOf(this.#output.subarray(0, headBytes));
  }

  decodeChunk(message: Uint8Array, tag: ChunkTag) {
    const { length } = message;
    if (length > CHUNK_MESSAGE_BYTES_MAX || message[0] !== tag) return null;
    const [from, crcs] = [this.#address(message), this.#crcs.byteOffset];
    const dataOffset = this.#exports.decodeChunk(from, length, tag, PAGE_BYTES, crcs);
    if (dataOffset <= 0) return dataOffset === 0 ? null : "damaged";
    return { dataOffset, crcs: this.#crcs.slice(0, pageCountOf(length - dataOffset)) };
  }

  encodePageTable(crcs: Uint32Array): Buffer {
    const entries = Buffer.allocUnsafe(PAGE_ENTRY_BYTES * crcs.length);
    for (let page = 0; page < crcs.length; page += CRCS_MAX) {
      const some = crcs.subarray(page, page + CRCS_MAX);
      this.#crcs.set(some);
      this.#exports.encodePageTable(this.#crcs.byteOffset, some.length, this.#copy.byteOffset);
      const encoded = this.#copy.subarray(0, PAGE_ENTRY_BYTES * some.length);
      copyBytes(encoded, entries, PAGE_ENTRY_BYTES * page);
    }
    return entries;
  }

  decodePageTable(entries: Uint8Array) {
    const crcs = new Uint32Array(entries.length / PAGE_ENTRY_BYTES);
    const bitmap = new Uint8Array(Math.ceil(crcs.length / 8));
    for (let page = 0; page < crcs.length; page += CRCS_MAX) {
      const count = Math.min(CRCS_MAX, crcs.length - page);
      const some = entries.subarray(PAGE_ENTRY_BYTES * page, PAGE_ENTRY_BYTES * (page + count));
      const [from, into] = [this.#address(some), this.#crcs.byteOffset];
      this.#exports.decodePageTable(from, count, into, this.#output.byteOffset);
      crcs.set(this.#crcs.subarray(0, count), page);
      bitmap.set(this.#output.subarray(0, Math.ceil(count / 8)), page / 8);
    }
    return { crcs, bitmap };
  }
}
