/**
 * The common part of both kernel flavours. It checks ranges, so that an invalid one never looks
 * like a checksum.
 * @module
 */
import { RockpoolError } from "../common/errors.ts";
import { invariant } from "../common/invariant.ts";
import { CHUNK_HEADER_BYTES_MAX } from "./chunk_header.ts";
import { type Kernels, type PagedChunk, pageCountOf, type RecordScan } from "./kernels.ts";

/**
 * One flavour of the kernels. As {@link Kernels}, but the ranges are known to be within `memory`.
 */
export interface RawKernels {
  readonly flavour: Kernels["flavour"];
  readonly memory: Uint8Array<ArrayBuffer>;
  readonly arenaOffset: number;
  readonly arenaBytes: number;
  /** CRC of bytes anywhere. */
  crc(bytes: Uint8Array, seed: number): number;
  crcInMemory(offsetBytes: number, lengthBytes: number, seed: number): number;
  /** @returns the number of pages */
  pageCrcs(offsetBytes: number, lengthBytes: number, pageBytes: number, into: Uint32Array): number;
  frameChunk(chunk: PagedChunk): number;
  /** @param recordsMax length of `offsetsInto`; Infinity without it */
  scanRecords(
    offsetBytes: number,
    lengthBytes: number,
    recordsMax: number,
    offsetsInto: Uint32Array | undefined,
  ): RecordScan;
}

export class CheckedKernels implements Kernels {
  readonly flavour: Kernels["flavour"];
  readonly memory: Uint8Array<ArrayBuffer>;
  readonly arenaOffset: number;
  readonly arenaBytes: number;
  readonly #raw: RawKernels;

  constructor(raw: RawKernels) {
    this.#raw = raw;
    this.flavour = raw.flavour;
    this.memory = raw.memory;
    this.arenaOffset = raw.arenaOffset;
    this.arenaBytes = raw.arenaBytes;
  }

  crc32c(bytes: Uint8Array, seed = 0): number {
    return this.#raw.crc(bytes, seed);
  }

  crc32cInMemory(offsetBytes: number, lengthBytes: number, seed = 0): number {
    this.#check(offsetBytes, lengthBytes);
    return this.#raw.crcInMemory(offsetBytes, lengthBytes, seed);
  }

  pageCrcsInMemory(
    offsetBytes: number,
    lengthBytes: number,
    pageBytes: number,
    into: Uint32Array,
  ): number {
    this.#check(offsetBytes, lengthBytes);
    invariant(Number.isInteger(pageBytes) && pageBytes > 0, "a page has bytes");
    const expected = pageCountOf(lengthBytes, pageBytes);
    invariant(into.length >= expected, "there is room for each page's CRC");
    const count = this.#raw.pageCrcs(offsetBytes, lengthBytes, pageBytes, into);
    invariant(count === expected, "every page has its CRC");
    return count;
  }

  frameChunkInMemory(chunk: PagedChunk): number {
    const { offsetBytes, lengthBytes, pageBytes, crcs, dataOffset, dataBytes } = chunk;
    this.#check(offsetBytes, lengthBytes);
    invariant(crcs.length === pageCountOf(lengthBytes, pageBytes), "every page has its CRC");
    invariant(
      dataOffset >= offsetBytes && dataOffset + dataBytes <= offsetBytes + lengthBytes,
      "only verified bytes are framed",
    );
    invariant(dataOffset - CHUNK_HEADER_BYTES_MAX >= this.arenaOffset, "a header fits before data");
    return this.#raw.frameChunk(chunk);
  }

  scanRecordsInMemory(
    offsetBytes: number,
    lengthBytes: number,
    offsetsInto?: Uint32Array,
  ): RecordScan {
    this.#check(offsetBytes, lengthBytes);
    const recordsMax = offsetsInto?.length ?? Number.POSITIVE_INFINITY;
    return this.#raw.scanRecords(offsetBytes, lengthBytes, recordsMax, offsetsInto);
  }

  #check(offsetBytes: number, lengthBytes: number): void {
    invariant(
      Number.isInteger(offsetBytes) && Number.isInteger(lengthBytes),
      "a range of kernel memory is whole bytes",
    );
    invariant(
      offsetBytes >= 0 && lengthBytes >= 0 && offsetBytes + lengthBytes <= this.memory.length,
      "a range lies in kernel memory",
    );
  }
}

export function noMemory(arenaBytes: number, remedy: string, cause: unknown): RockpoolError {
  return new RockpoolError(
    "RESOURCE_EXHAUSTED",
    `Cannot allocate ${arenaBytes} bytes of kernel memory`,
    remedy,
    { cause },
  );
}
