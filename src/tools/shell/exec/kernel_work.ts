/**
 * The work that `bench wasm` measures: what workers and masters compute on bytes, by the code that
 * they use. No disk or socket takes part, since those cost both flavours the same.
 * @module
 */
import { invariant } from "../../../base/common/invariant.ts";
import { CHUNK_BYTES } from "../../../base/common/limits.ts";
import { CHUNK_TAG, type Flavour } from "../../../base/kernels/block_kernel.ts";
import { compileJournalKernel, openKernels } from "../../../base/kernels/load.ts";
import { WasmCodec } from "../../../consensus/journal/codec/wasm_codec.ts";
import { type BatchCodec, ScriptBatchCodec } from "../../../consensus/journal/log/batch_codec.ts";
import {
  BATCH_HEAD_BYTES,
  batchBytes,
  RECORD_HEADER_BYTES,
} from "../../../consensus/journal/log/record.ts";
import { DataPlane } from "../../../data_plane/data_plane.ts";

/** `run` returns the same in both flavours. */
type Work = { readonly bytes: number; readonly run: () => unknown };
export type WorkName = "crc32c" | "blockWrite" | "blockRead" | "journalEncode" | "journalVerify";

/** About the size of the entry for a new file. */
const ENTRY_BYTES = 111;
const ENTRY_COUNT = 256;

const pattern = (length: number) => Buffer.alloc(length).map((_, at) => (at * 0x9e3779b1) >>> 13);

function blockWork(flavour: Flavour): Record<"crc32c" | "blockWrite" | "blockRead", Work> {
  const { kernel, pool } = DataPlane.open({ flavour, budgetBytes: 4 * CHUNK_BYTES });
  const data = pool.keep(pattern(CHUNK_BYTES)).bytes;
  const crcs = kernel.pageCrcs(data);
  const table = kernel.encodePageTable(crcs);
  const head = kernel.frameChunk(CHUNK_TAG.write, CHUNK_BYTES, crcs);
  const message = pool.keep(Buffer.concat([head, data])).bytes;
  const write = () => {
    const chunk = kernel.decodeChunk(message, CHUNK_TAG.write);
    invariant(chunk !== null && chunk !== "damaged", "the chunk is whole");
    return kernel.encodePageTable(chunk.crcs);
  };
  const read = () => {
    const stored = kernel.decodePageTable(table).crcs;
    const isWhole = kernel.pageCrcs(data).every((crc, at) => crc === stored[at]);
    invariant(isWhole, "the pages are whole");
    return kernel.frameChunk(CHUNK_TAG.read, CHUNK_BYTES, stored);
  };
  return {
    crc32c: { bytes: CHUNK_BYTES, run: () => kernel.crc32c(data) },
    blockWrite: { bytes: CHUNK_BYTES, run: write },
    blockRead: { bytes: CHUNK_BYTES, run: read },
  };
}

function batchCodec(flavour: Flavour): BatchCodec {
  if (flavour === "wasm") return new WasmCodec(compileJournalKernel());
  const kernels = openKernels({ flavour, arenaBytes: CHUNK_BYTES });
  return new ScriptBatchCodec((bytes, seed) => kernels.crc32c(bytes, seed));
}

function journalWork(flavour: Flavour): Record<"journalEncode" | "journalVerify", Work> {
  const [codec, payload] = [batchCodec(flavour), pattern(ENTRY_BYTES)];
  const entries = Array.from(
    { length: ENTRY_COUNT },
    (_, at) => ({ index: at + 1, term: 1, kind: "command", payload }) as const,
  );
  const bytes = batchBytes(ENTRY_COUNT * (RECORD_HEADER_BYTES + ENTRY_BYTES));
  const head = {
    ...{ previousIndex: 0, previousTerm: 0, previousChain: 0, lastIndex: ENTRY_COUNT, lastTerm: 1 },
    ...{ bodyBytes: bytes - BATCH_HEAD_BYTES, recordCount: ENTRY_COUNT },
    ...{ batchNumber: 1, incarnation: 1n, hardState: { term: 1, commitIndex: 0, vote: null } },
  };
  const batch = Uint8Array.from(codec.encodeBatch(entries, head).bytes);
  return {
    journalEncode: { bytes, run: () => codec.encodeBatch(entries, head).chain },
    journalVerify: { bytes, run: () => codec.verifyRecords(batch) },
  };
}

export function kernelWork(flavour: Flavour): Record<WorkName, Work> {
  return { ...blockWork(flavour), ...journalWork(flavour) };
}
