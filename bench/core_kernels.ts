/**
 * Measures each kernel in WebAssembly and in TypeScript, with bytes in kernel memory, where I/O
 * puts them. `npm run bench -- kernels` compares with a native library, and with bytes in other
 * memory.
 * @module
 */
import assert from "node:assert/strict";
import { CHUNK_BYTES } from "../src/base/common/limits.ts";
import type { Flavour } from "../src/base/kernels/block_kernel.ts";
import { CHUNK_TAG } from "../src/base/kernels/block_kernel.ts";
import {
  type Kernels,
  RECORD_CRC_OFFSET,
  RECORD_HEADER_BYTES,
} from "../src/base/kernels/kernels.ts";
import { openKernels } from "../src/base/kernels/load.ts";
import { DataPlane } from "../src/data_plane/data_plane.ts";
import { measure } from "./harness.ts";

const KiB = 1024;
const ARENA_BYTES = KiB * KiB;
/** Approximate size of the journal entry for a new file. */
const PAYLOAD_BYTES = 111;
const RECORD_BYTES = RECORD_HEADER_BYTES + PAYLOAD_BYTES;
const RECORDS = Math.floor(ARENA_BYTES / RECORD_BYTES);

type KernelCase = {
  readonly name: string;
  readonly bytes: number;
  /** Prepares the memory before the measurement, in the same way for both flavours. */
  readonly fill: (kernels: Kernels) => void;
  readonly run: (kernels: Kernels) => unknown;
};

function fillBytes({ memory, arenaOffset }: Kernels): void {
  for (let at = 0; at < ARENA_BYTES; at++) memory[arenaOffset + at] = (at * 2_654_435_761) >>> 13;
}

function fillRecords(kernels: Kernels): void {
  const { memory, arenaOffset } = kernels;
  const record = Buffer.alloc(RECORD_BYTES, 0x5a);
  record.writeUInt32LE(PAYLOAD_BYTES, 0);
  for (let index = 0; index < RECORDS; index++) {
    record.writeBigUInt64LE(BigInt(index), 8);
    const header = kernels.crc32c(record.subarray(0, RECORD_CRC_OFFSET));
    const crc = kernels.crc32c(record.subarray(RECORD_HEADER_BYTES), header);
    record.writeUInt32LE(crc, RECORD_CRC_OFFSET);
    memory.set(record, arenaOffset + index * RECORD_BYTES);
  }
}

const crcOf = (bytes: number): Omit<KernelCase, "name"> => ({
  bytes,
  fill: fillBytes,
  run: (kernels) => kernels.crc32cInMemory(kernels.arenaOffset, bytes),
});
const CASES: readonly KernelCase[] = [
  { name: "CRC-32C, 64 B", ...crcOf(64) },
  { name: "CRC-32C, 4 KiB", ...crcOf(4 * KiB) },
  { name: "CRC-32C, 64 KiB", ...crcOf(64 * KiB) },
  {
    name: `scan of ${RECORDS} records`,
    bytes: RECORDS * RECORD_BYTES,
    fill: fillRecords,
    run: (kernels) =>
      kernels.scanRecordsInMemory(kernels.arenaOffset, RECORDS * RECORD_BYTES).validBytes,
  },
];

export type KernelFigures = {
  readonly name: string;
  /** From the best rounds. */
  readonly wasmGBps: number;
  readonly jsGBps: number;
};

/** The block kernel's operations on one chunk, in a buffer of the pool. */
function blockCases(flavour: Flavour): Record<string, () => unknown> {
  const { kernel, pool } = DataPlane.open({ flavour, budgetBytes: 4 * CHUNK_BYTES });
  const data = Buffer.alloc(CHUNK_BYTES).map((_, at) => (at * 2_654_435_761) >>> 13);
  const crcs = kernel.pageCrcs(data);
  const head = kernel.frameChunk(CHUNK_TAG.read, CHUNK_BYTES, crcs);
  const message = pool.keep(Buffer.concat([head, data])).bytes;
  const pages = pool.keep(data).bytes;
  return {
    "page CRCs, 1 MiB": () => kernel.pageCrcs(pages),
    "decode and verify a chunk, 1 MiB": () => kernel.decodeChunk(message, CHUNK_TAG.read),
    "frame a chunk, 1 MiB": () => kernel.frameChunk(CHUNK_TAG.read, CHUNK_BYTES, crcs),
    "combine the page CRCs of 1 MiB": () => kernel.combineCrcs(crcs, CHUNK_BYTES),
    "page table of 1 MiB, and back": () => kernel.decodePageTable(kernel.encodePageTable(crcs)),
  };
}

export function compareBlockKernels(): readonly KernelFigures[] {
  const twins = blockCases("js");
  return Object.entries(blockCases("wasm")).map(([name, wasm]) => {
    const js = twins[name] ?? assert.fail();
    assert.deepEqual(wasm(), js(), `${name}: the flavours differ`);
    const cases = [wasm, js].map((run) => ({ name, bytesPerCall: CHUNK_BYTES, run }));
    const [first, second] = measure(cases);
    return { name, wasmGBps: first?.bestGBps ?? 0, jsGBps: second?.bestGBps ?? 0 };
  });
}

export function compareKernels(): readonly KernelFigures[] {
  return [...compareJournalKernels(), ...compareBlockKernels()];
}

function compareJournalKernels(): readonly KernelFigures[] {
  const wasm = openKernels({ flavour: "wasm", arenaBytes: ARENA_BYTES });
  const js = openKernels({ flavour: "js", arenaBytes: ARENA_BYTES });
  return CASES.map(({ name, bytes, fill, run }) => {
    const cases = [wasm, js].map((kernels) => {
      fill(kernels);
      return { name: kernels.flavour, bytesPerCall: bytes, run: () => void run(kernels) };
    });
    if (run(wasm) !== run(js)) throw new Error(`${name}: the flavours differ`);
    const [first, second] = measure(cases);
    return { name, wasmGBps: first?.bestGBps ?? 0, jsGBps: second?.bestGBps ?? 0 };
  });
}
