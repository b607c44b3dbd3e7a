/**
 * Encodes and verifies whole batches of the log (record.ts). This is the version in TypeScript;
 * src/consensus/journal/codec/ has the one in WebAssembly, which gives the same bytes.
 * @module
 */
import { DecodeError } from "../../../base/common/bytes.ts";
import type { Entry } from "../../raft/messages.ts";
import {
  BATCH_HEAD_BYTES,
  type BatchHead,
  type Crc32c,
  RECORD_HEADER_BYTES,
  readRecord,
  viewOf,
  type WalRecord,
  writeEntry,
  writeRecord,
} from "./record.ts";

export type BatchRecord = Entry | Extract<WalRecord, { kind: "truncateFrom" }>;

export type EncodedBatch = {
  /** Valid until the next batch is encoded. */
  readonly bytes: Uint8Array;
  readonly chain: number;
};

export interface BatchCodec {
  encodeBatch(records: readonly BatchRecord[], head: Omit<BatchHead, "chain">): EncodedBatch;
  /** @returns the length of the leading records that were found to match their CRCs */
  verifyRecords(bytes: Uint8Array): number;
}

export class ScriptBatchCodec implements BatchCodec {
  readonly #crc32c: Crc32c;
  #buffer = new Uint8Array(0);

  constructor(crc32c: Crc32c) {
    this.#crc32c = crc32c;
  }

  encodeBatch(records: readonly BatchRecord[], head: Omit<BatchHead, "chain">): EncodedBatch {
    const crc32c = this.#crc32c;
    const sizeBytes = BATCH_HEAD_BYTES + head.bodyBytes;
    if (this.#buffer.length < sizeBytes) this.#buffer = new Uint8Array(sizeBytes);
    const bytes = this.#buffer.subarray(0, sizeBytes);
    const view = viewOf(bytes);
    let at = BATCH_HEAD_BYTES;
    for (const record of records)
      at =
        record.kind === "truncateFrom"
          ? writeRecord(bytes, at, record, crc32c, view)
          : writeEntry(bytes, at, record, crc32c, view);
    const lengthBytes = sizeBytes - at - RECORD_HEADER_BYTES;
    writeRecord(bytes, at, { kind: "pad", lengthBytes }, crc32c, view);
    const chain = crc32c(bytes.subarray(BATCH_HEAD_BYTES), head.previousChain);
    writeRecord(bytes, 0, { kind: "batchHead", head: { chain, ...head } }, crc32c, view);
    return { bytes, chain };
  }

  verifyRecords(bytes: Uint8Array): number {
    const view = viewOf(bytes);
    let at = 0;
    try {
      while (at < bytes.length) at += readRecord(bytes, at, this.#crc32c, "crc", view).sizeBytes;
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error;
    }
    return at;
  }
}
