/**
 * The common part of both kernel flavours. It checks ranges, so that an invalid one never looks
 * like a checksum.
 * @module
 */
import { RockpoolError } from "../common/errors.ts";
import { invariant } from "../common/invariant.ts";
import type { Kernels, RecordScan } from "./kernels.ts";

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

export function noMemory(arenaBytes: number, cause: unknown): RockpoolError {
  return new RockpoolError(
    "RESOURCE_EXHAUSTED",
    `Cannot allocate ${arenaBytes} bytes of kernel memory`,
    "Give the process more memory (ulimit -d, ulimit -v), or lower rockpool.data.memory. WebAssembly reserves 10 GiB of addresses, and rockpool.core=js does not",
    { cause },
  );
}
