/**
 * The kernels in WebAssembly. The header of `asm/crc32c.ts` shows the memory layout and explains
 * the method.
 *
 * The memory is created here in its full size, and imported by the module. A module's own memory
 * would have to grow, and growing detaches its ArrayBuffer. After the first detached buffer V8
 * checks for that at every typed array access of the process (15 to 35 % slower, measured). The
 * argument is a compiled module, since some runtimes cannot compile bytes.
 * @module
 */
import { invariant } from "../common/invariant.ts";
import { CheckedKernels, noMemory, type RawKernels } from "./checked_kernels.ts";
import type { Kernels, RecordScan, RecordScanEnd } from "./kernels.ts";

/** The memory layout of asm/crc32c.ts. */
const SCAN = 0x0c800;
const RESULTS = 0x0d000;
const RESULTS_MAX = 3072;
const COPY_IN = 0x10000;
const COPY_IN_BYTES = 0x20000;
const ARENA = 0x30000;
const WASM_PAGE_BYTES = 65_536;

/** Indexed by the numbers of asm/crc32c.ts. */
const SCAN_ENDS: readonly RecordScanEnd[] = ["complete", "torn", "damaged", "full"];

type Exports = {
  init(): void;
  crc32c(from: number, length: number, seed: number): number;
  scanRecords(from: number, length: number, countMax: number): number;
};

class WasmKernels implements RawKernels {
  readonly flavour = "wasm";
  readonly memory: Uint8Array<ArrayBuffer>;
  readonly arenaOffset = ARENA;
  readonly arenaBytes: number;
  readonly #exports: Exports;
  readonly #results: Uint32Array;
  readonly #scan: Uint32Array;

  constructor(exports: Exports, buffer: ArrayBuffer, arenaBytes: number) {
    this.#exports = exports;
    this.arenaBytes = arenaBytes;
    this.memory = new Uint8Array(buffer, 0, ARENA + arenaBytes);
    this.#results = new Uint32Array(buffer, RESULTS, RESULTS_MAX);
    this.#scan = new Uint32Array(buffer, SCAN, 2);
  }

  crc(bytes: Uint8Array, seed: number): number {
    if (bytes.length <= COPY_IN_BYTES) {
      this.memory.set(bytes, COPY_IN);
      return this.#exports.crc32c(COPY_IN, bytes.length, seed) >>> 0;
    }
    let crc = seed;
    for (let at = 0; at < bytes.length; at += COPY_IN_BYTES) {
      const piece = bytes.subarray(at, at + COPY_IN_BYTES);
      this.memory.set(piece, COPY_IN);
      crc = this.#exports.crc32c(COPY_IN, piece.length, crc);
    }
    return crc >>> 0;
  }

  crcInMemory(offsetBytes: number, lengthBytes: number, seed: number): number {
    return this.#exports.crc32c(offsetBytes, lengthBytes, seed) >>> 0;
  }

  scanRecords(
    offsetBytes: number,
    lengthBytes: number,
    recordsMax: number,
    offsetsInto: Uint32Array | undefined,
  ): RecordScan {
    let validBytes = 0;
    let recordCount = 0;
    while (true) {
      const countMax = Math.min(RESULTS_MAX, recordsMax - recordCount);
      const left = lengthBytes - validBytes;
      const passed = this.#exports.scanRecords(offsetBytes + validBytes, left, countMax) >>> 0;
      const count = this.#scan[0] as number;
      for (let at = 0; offsetsInto !== undefined && at < count; at++) {
        offsetsInto[recordCount + at] = validBytes + (this.#results[at] as number);
      }
      validBytes += passed;
      recordCount += count;
      const end = SCAN_ENDS[this.#scan[1] as number];
      invariant(end !== undefined, "the kernel knows why it stopped");
      if (end !== "full" || recordCount === recordsMax) return { validBytes, recordCount, end };
    }
  }
}

/**
 * @param module the compiled `crc32c.wasm`
 * @throws RockpoolError RESOURCE_EXHAUSTED when there is not enough memory
 */
export function openWasmKernels(
  module: WebAssembly.Module,
  options: { readonly arenaBytes: number },
): Kernels {
  const memory = allocate(options.arenaBytes);
  const { exports } = new WebAssembly.Instance(module, { env: { memory } });
  // A cast, because the type does not include the module's exports. The tests check them.
  const kernel = exports as unknown as Exports;
  kernel.init();
  return new CheckedKernels(new WasmKernels(kernel, memory.buffer, options.arenaBytes));
}

function allocate(arenaBytes: number): WebAssembly.Memory {
  const pages = Math.ceil((ARENA + arenaBytes) / WASM_PAGE_BYTES);
  try {
    return new WebAssembly.Memory({ initial: pages, maximum: pages });
  } catch (cause) {
    throw noMemory(arenaBytes, cause);
  }
}
