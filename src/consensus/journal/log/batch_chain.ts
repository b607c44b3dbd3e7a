/**
 * Composes batches. Each continues the chain, the number and the log position of the one before
 * (record.ts).
 * @module
 */
import type { LogIndex, Term } from "../../../base/common/ids.ts";
import type { Entry, HardState, Position } from "../../raft/messages.ts";
import type { BatchCodec, BatchRecord } from "./batch_codec.ts";
import { BATCH_HEAD_BYTES, batchBytes, RECORD_HEADER_BYTES } from "./record.ts";

/** `previousTerm`: term of the entry before the first void one. */
export type BatchItem =
  | { readonly kind: "entries"; readonly entries: readonly Entry[] }
  | { readonly kind: "truncateFrom"; readonly index: LogIndex; readonly previousTerm: Term };

/** Number and total size of records. */
export type RecordTotals = { readonly recordCount: number; readonly recordsBytes: number };

export class BatchChain {
  readonly #incarnation: bigint;
  readonly #codec: BatchCodec;
  /** CRC and number of the last composed batch. */
  chain: number;
  batchNumber: number;
  /** Last entry of the log after that batch. */
  position: Position;

  constructor(
    incarnation: bigint,
    codec: BatchCodec,
    last: { readonly chain: number; readonly batchNumber: number; readonly position: Position },
  ) {
    this.#incarnation = incarnation;
    this.#codec = codec;
    this.chain = last.chain;
    this.batchNumber = last.batchNumber;
    this.position = last.position;
  }

  /**
   * @param totals of all items together
   * @param onEntry gets the offset of each entry's record in the batch
   * @returns bytes that are valid until the next batch is composed
   */
  compose(
    items: readonly BatchItem[],
    { recordCount, recordsBytes }: RecordTotals,
    hardState: HardState,
    onEntry: (entry: Entry, offsetBytes: number) => void,
  ): Uint8Array {
    const before = this.position;
    const records: BatchRecord[] = [];
    let at = BATCH_HEAD_BYTES;
    for (const item of items) {
      if (item.kind === "truncateFrom") {
        records.push(item);
        at += RECORD_HEADER_BYTES;
        this.position = { index: item.index - 1, term: item.previousTerm };
        continue;
      }
      for (const entry of item.entries) {
        records.push(entry);
        onEntry(entry, at);
        at += RECORD_HEADER_BYTES + entry.payload.length;
      }
      const last = item.entries.at(-1);
      if (last !== undefined) this.position = { index: last.index, term: last.term };
    }
    this.batchNumber += 1;
    const { bytes, chain } = this.#codec.encodeBatch(records, {
      previousIndex: before.index,
      previousTerm: before.term,
      lastIndex: this.position.index,
      lastTerm: this.position.term,
      hardState,
      bodyBytes: batchBytes(recordsBytes) - BATCH_HEAD_BYTES,
      previousChain: this.chain,
      recordCount,
      batchNumber: this.batchNumber,
      incarnation: this.#incarnation,
    });
    this.chain = chain;
    return bytes;
  }
}
