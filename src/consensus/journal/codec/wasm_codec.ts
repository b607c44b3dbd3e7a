/**
 * The journal's encoders in WebAssembly. `asm/journal.ts` draws the memory.
 *
 * A batch stays in place until the disk's thread has written it, and a frame until its socket has
 * taken it. Frames are allocated one behind the other, and from the start again whenever none is in
 * use. A peer that stops reading may so exhaust their memory; frames then take the ordinary way.
 * @module
 */
import { invariant } from "../../../base/common/invariant.ts";
import {
  BATCH_BYTES_MAX,
  BATCH_ENTRIES_MAX,
  ENTRY_BYTES_MAX,
} from "../../../base/common/limits.ts";
import type { BatchCodec, BatchRecord, EncodedBatch } from "../log/batch_codec.ts";
import {
  BATCH_HEAD_BYTES,
  type BatchHead,
  ENTRY_TYPES,
  RECORD_HEADER_BYTES,
  RECORD_TYPES,
} from "../log/record.ts";
import { type Append, type AppendEncoder, ENTRY_KINDS } from "../peers/peer_frame.ts";

const WASM_PAGE_BYTES = 65_536;
const SCANNED_RECORDS_MAX = 3072;
const RECORDS = 0x30000;
const ROW_FIELDS = 4;
/** Holds the largest batch, with its head and pad. */
const REGION_BYTES = Math.max(BATCH_BYTES_MAX, ENTRY_BYTES_MAX) + WASM_PAGE_BYTES;
const BATCH = RECORDS + BATCH_ENTRIES_MAX * ROW_FIELDS * Float64Array.BYTES_PER_ELEMENT;
const SCANNED = BATCH + REGION_BYTES;
const FRAMES = SCANNED + REGION_BYTES;
const END = FRAMES + 4 * REGION_BYTES;

/** Upper bounds for a frame without entries, and for an entry without its payload. */
const ENVELOPE_BYTES = 128;
const ENTRY_OVERHEAD_BYTES = 24;

/** The parameters are those in `asm/journal.ts`, with a bigint for each u64. */
type Exports = {
  init(): void;
  scanRecords(from: number, length: number, countMax: number): number;
  encodeBatch(...fields: (number | bigint)[]): number;
  encodeAppend(...fields: (number | bigint)[]): number;
};

export class WasmCodec implements BatchCodec, AppendEncoder {
  /** Shared memory, which other threads may read. */
  readonly memory: Uint8Array;
  readonly #kernel: Exports;
  readonly #rows: Float64Array;
  #framesEnd = FRAMES;
  #frameCount = 0;

  /** @param module the compiled `journal.wasm` */
  constructor(module: WebAssembly.Module) {
    const pages = END / WASM_PAGE_BYTES;
    const memory = new WebAssembly.Memory({ initial: pages, maximum: pages, shared: true });
    // A cast, because the type does not include the module's exports. The tests check them.
    this.#kernel = new WebAssembly.Instance(module, { env: { memory } }).exports as Exports;
    this.#kernel.init();
    this.memory = new Uint8Array(memory.buffer);
    this.#rows = new Float64Array(memory.buffer, RECORDS, BATCH_ENTRIES_MAX * ROW_FIELDS);
  }

  encodeBatch(records: readonly BatchRecord[], head: Omit<BatchHead, "chain">): EncodedBatch {
    const sizeBytes = BATCH_HEAD_BYTES + head.bodyBytes;
    invariant(
      sizeBytes <= REGION_BYTES && records.length <= BATCH_ENTRIES_MAX,
      "a batch is bounded",
    );
    let at = BATCH + BATCH_HEAD_BYTES;
    let row = 0;
    for (const record of records) {
      at += RECORD_HEADER_BYTES;
      if (record.kind === "truncateFrom") {
        this.#describe(row++, RECORD_TYPES.truncateFrom, record.index, 0, 0);
        continue;
      }
      const { kind, index, term, payload } = record;
      this.#describe(row++, ENTRY_TYPES[kind], index, term, payload.length);
      this.memory.set(payload, at);
      at += payload.length;
    }
    invariant(at + RECORD_HEADER_BYTES <= BATCH + sizeBytes, "the pad fits behind the records");
    const { term, commitIndex, vote } = head.hardState;
    const chain = this.#kernel.encodeBatch(
      BATCH,
      sizeBytes,
      row,
      head.previousChain,
      head.batchNumber,
      head.incarnation,
      head.previousIndex,
      head.previousTerm,
      head.lastIndex,
      head.lastTerm,
      term,
      commitIndex,
      vote ?? 0n,
      vote === null ? 0 : 1,
    );
    return { bytes: this.memory.subarray(BATCH, BATCH + sizeBytes), chain: chain >>> 0 };
  }

  verifyRecords(bytes: Uint8Array): number {
    const lengthBytes = Math.min(bytes.length, REGION_BYTES);
    this.memory.set(bytes.subarray(0, lengthBytes), SCANNED);
    for (let at = 0; ;) {
      const passed = this.#kernel.scanRecords(SCANNED + at, lengthBytes - at, SCANNED_RECORDS_MAX);
      at += passed;
      if (passed === 0 || at === lengthBytes) return at;
    }
  }

  encodeAppend(message: Append, sequence: number): Uint8Array | null {
    const { from, to, term, prevLogIndex, prevLogTerm, entries, leaderCommit } = message;
    const frame = this.#framesEnd;
    const payloads = frame + ENVELOPE_BYTES + ENTRY_OVERHEAD_BYTES * entries.length;
    const end = entries.reduce((sum, { payload }) => sum + payload.length, payloads);
    if (end > END || entries.length > BATCH_ENTRIES_MAX) return null;
    let at = payloads;
    let row = 0;
    for (const { kind, index, term, payload } of entries) {
      this.#describe(row++, ENTRY_KINDS.indexOf(kind), index, term, payload.length);
      this.memory.set(payload, at);
      at += payload.length;
    }
    const lengthBytes = this.#kernel.encodeAppend(
      frame,
      payloads,
      row,
      sequence,
      from,
      to,
      term,
      prevLogIndex,
      prevLogTerm,
      leaderCommit,
    );
    this.#frameCount += 1;
    // V8 copies into shared memory by words only where both sides are aligned.
    this.#framesEnd += (lengthBytes + 7) & ~7;
    return this.memory.subarray(frame, frame + lengthBytes);
  }

  readonly release = (): void => {
    invariant(this.#frameCount > 0, "a frame is released once");
    if (--this.#frameCount === 0) this.#framesEnd = FRAMES;
  };

  #describe(row: number, type: number, index: number, term: number, lengthBytes: number): void {
    const at = row * ROW_FIELDS;
    this.#rows[at] = type;
    this.#rows[at + 1] = index;
    this.#rows[at + 2] = term;
    this.#rows[at + 3] = lengthBytes;
  }
}
