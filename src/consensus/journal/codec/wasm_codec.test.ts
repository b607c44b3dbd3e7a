import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import type { MemberId } from "../../../base/common/ids.ts";
import { BATCH_ENTRIES_MAX, ENTRY_BYTES_MAX } from "../../../base/common/limits.ts";
import { crc32c } from "../../../base/kernels/fallback.ts";
import { compileJournalKernel } from "../../../base/kernels/load.ts";
import type { Entry } from "../../raft/messages.ts";
import { type BatchRecord, ScriptBatchCodec } from "../log/batch_codec.ts";
import { BATCH_HEAD_BYTES, batchBytes, RECORD_HEADER_BYTES } from "../log/record.ts";
import { ENTRY_KINDS, encodeFrame } from "../peers/peer_frame.ts";
import { WasmCodec } from "./wasm_codec.ts";

const wasm = new WasmCodec(compileJournalKernel());
const script = new ScriptBatchCodec(crc32c);

const number = fc.oneof(fc.nat(300), fc.maxSafeNat());
const u64 = fc.bigInt(0n, 2n ** 64n - 1n);
const member = u64.map((id) => id as MemberId);
const payload = fc
  .tuple(fc.oneof(fc.nat(200), fc.nat(20_000)), fc.uint8Array({ minLength: 1 }))
  .map(([length, fill]) => Buffer.alloc(length, fill));
const entry = fc.record({
  kind: fc.constantFrom(...ENTRY_KINDS),
  index: number,
  term: number,
  payload,
});
const truncation = fc.record({ kind: fc.constant("truncateFrom" as const), index: number });
const command = (length: number): Entry => ({
  kind: "command",
  index: 2 ** 53 - 1,
  term: 2 ** 53 - 1,
  payload: Buffer.alloc(length, "abc"),
});
const largest = fc.constantFrom<Entry[]>(
  [command(ENTRY_BYTES_MAX)],
  Array(BATCH_ENTRIES_MAX).fill(command(228)),
);
const orLargest = <T>(item: fc.Arbitrary<T>) =>
  fc.oneof({ weight: 15, arbitrary: fc.array(item) }, largest);

const head = fc.record({
  previousIndex: number,
  previousTerm: number,
  lastIndex: number,
  lastTerm: number,
  hardState: fc.record({ term: number, commitIndex: number, vote: fc.option(member) }),
  previousChain: fc.integer().map((bits) => bits >>> 0),
  batchNumber: number,
  incarnation: u64,
});
const append = fc.record({
  kind: fc.constant("appendEntries" as const),
  from: member,
  to: member,
  term: number,
  prevLogIndex: number,
  prevLogTerm: number,
  entries: orLargest(entry),
  leaderCommit: number,
});

function sizesOf(records: readonly BatchRecord[]) {
  let bytes = RECORD_HEADER_BYTES * records.length;
  for (const record of records) if (record.kind !== "truncateFrom") bytes += record.payload.length;
  return { recordCount: records.length, bodyBytes: batchBytes(bytes) - BATCH_HEAD_BYTES };
}

test("both cores encode a batch to the same bytes, and find the same damage in it", async () => {
  await fc.assert(
    fc.property(orLargest(fc.oneof(entry, truncation)), head, fc.nat(), (records, fields, flip) => {
      const whole = { ...fields, ...sizesOf(records) };
      const actual = wasm.encodeBatch(records, whole);
      const { bytes, chain } = script.encodeBatch(records, whole);
      assert.equal(wasm.verifyRecords(bytes), bytes.length);
      assert.equal(Buffer.compare(actual.bytes, bytes), 0);
      assert.equal(actual.chain, chain);

      const at = flip % bytes.length;
      bytes[at] = ~(bytes[at] ?? 0);
      assert.ok(wasm.verifyRecords(bytes) <= at);
      assert.equal(wasm.verifyRecords(bytes), script.verifyRecords(bytes));
    }),
  );
});

test("both cores encode entries for a peer to the same bytes, which last until released", async () => {
  await fc.assert(
    fc.property(fc.array(append, { maxLength: 3 }), fc.nat(2 ** 40), (messages, sequence) => {
      const frames = messages.map((message) => ({
        message,
        bytes: wasm.encodeAppend(message, sequence),
      }));
      for (const { message, bytes } of frames) {
        assert.ok(bytes !== null);
        assert.equal(
          Buffer.compare(bytes, encodeFrame({ kind: "message", message }, sequence, crc32c)),
          0,
        );
        wasm.release();
      }
    }),
  );
});

test("frames that no socket takes exhaust the memory only until they are released", async () => {
  const [sample] = await fc.sample(append, { numRuns: 1 });
  assert.ok(sample !== undefined);
  const message = { ...sample, entries: [command(ENTRY_BYTES_MAX)] };
  const codec = new WasmCodec(compileJournalKernel());
  let count = 0;
  while (codec.encodeAppend(message, 1) !== null) count++;
  assert.equal(count, 4);
  while (count-- > 0) codec.release();
  assert.notEqual(codec.encodeAppend(message, 1), null);
});
