import assert from "node:assert/strict";
import { test } from "node:test";
import { crc32c as nativeCrc32c } from "@node-rs/crc32";
import * as fc from "fast-check";
import { DataPlane } from "../../data_plane/data_plane.ts";
import { ReadResponse, WriteRequest } from "../../network/proto/gen/block_worker.ts";
import { PAGE_BYTES } from "../common/limits.ts";
import { type BlockKernel, CHUNK_TAG } from "./block_kernel.ts";
import { JS_BLOCK_KERNEL as js } from "./block_kernel_js.ts";

const { kernel: wasm, pool } = DataPlane.open({ flavour: "wasm", budgetBytes: 64 * PAGE_BYTES });
const NOISE = Buffer.alloc(6 * PAGE_BYTES).map((_, at) => (at * 2_654_435_761) >>> 13);
const RUNS = { numRuns: 60 };

const lengths = fc.oneof(
  fc.integer({ min: 1, max: 300 }),
  fc.integer({ min: 1, max: 5 * PAGE_BYTES }),
  fc
    .tuple(fc.integer({ min: 1, max: 4 }), fc.constantFrom(-1, 0, 1))
    .map(([pages, more]) => pages * PAGE_BYTES + more),
);
const data = fc.tuple(fc.nat(999), lengths).map(([at, length]) => NOISE.subarray(at, at + length));
const tags = fc.constantFrom(CHUNK_TAG.read, CHUNK_TAG.write);

/** The result on which the twins agree, for bytes inside and outside the kernel's memory. */
function agreed<T>(bytes: Uint8Array, run: (kernel: BlockKernel, bytes: Uint8Array) => T): T {
  using inside = pool.keep(bytes);
  const result = run(js, bytes);
  assert.deepEqual(run(wasm, bytes), result);
  assert.deepEqual(run(wasm, inside.bytes), result);
  return result;
}

test("the CRCs of pages combine to the CRC that a native library computes", async () => {
  const property = fc.property(data, fc.nat(), (bytes, seed) => {
    const expected = nativeCrc32c(Buffer.from(bytes), seed);
    assert.equal(
      agreed(bytes, (kernel, one) => kernel.crc32c(one, seed)),
      expected,
    );
    const crcs = agreed(bytes, (kernel, one) => kernel.pageCrcs(one));
    assert.equal(
      agreed(bytes, (kernel) => kernel.combineCrcs(crcs, bytes.length, seed)),
      expected,
    );
  });
  await fc.assert(property, RUNS);
});

test("a framed chunk is Alluxio's message, and decodes with or without checksums", async () => {
  const property = fc.property(data, tags, fc.boolean(), (bytes, tag, hasCrcs) => {
    const crcs = js.pageCrcs(bytes);
    const head = agreed(bytes, (kernel) =>
      kernel.frameChunk(tag, bytes.length, hasCrcs ? crcs : null),
    );
    const message = Buffer.concat([head, bytes]);
    const { chunk } = (tag === CHUNK_TAG.read ? ReadResponse : WriteRequest).decode(message);
    assert.equal(Buffer.compare(chunk?.data ?? NOISE, bytes), 0);
    const decoded = agreed(message, (kernel, one) => kernel.decodeChunk(one, tag));
    assert.deepEqual(decoded, { dataOffset: head.length, crcs });
  });
  await fc.assert(property, RUNS);
});

test("no chunk with a flipped bit is accepted", async () => {
  const property = fc.property(data, tags, fc.oneof(fc.nat(199), fc.nat()), (bytes, tag, bit) => {
    const message = Buffer.concat([js.frameChunk(tag, bytes.length, js.pageCrcs(bytes)), bytes]);
    const at = (bit >> 3) % message.length;
    message.writeUInt8(message.readUInt8(at) ^ (1 << (bit & 7)), at);
    const decoded = agreed(message, (kernel, one) => kernel.decodeChunk(one, tag));
    assert.ok(decoded === null || decoded === "damaged");
  });
  await fc.assert(property, { numRuns: 200 });
});

test("the twins agree about any short message", async () => {
  const bytes = fc.array(fc.constantFrom(0, 1, 2, 3, 4, 9, 0x0a, 0x3e, 0x80, 0xc2, 0xff), {
    maxLength: 14,
  });
  const property = fc.property(bytes, (rest) => {
    agreed(Buffer.from([0x0a, rest.length, ...rest]), (kernel, one) =>
      kernel.decodeChunk(one, 0x0a),
    );
  });
  await fc.assert(property, { numRuns: 1000 });
});

test("a page table tells which of its entries are intact", async () => {
  const pages = fc.array(fc.tuple(fc.integer(), fc.boolean()), { maxLength: 70, size: "max" });
  const property = fc.property(pages, (entries) => {
    const crcs = Uint32Array.from(entries, ([crc]) => crc);
    const table = agreed(NOISE.subarray(0, 1), (kernel) => kernel.encodePageTable(crcs));
    for (const [page, [, isThere]] of entries.entries())
      if (!isThere) table.fill(0, 8 * page, 8 * page + 8);
    const found = agreed(table, (kernel, one) => kernel.decodePageTable(one));
    for (const [page, [, isThere]] of entries.entries()) {
      assert.equal(((found.bitmap[page >> 3] ?? 0) >> (page & 7)) & 1, Number(isThere));
      if (isThere) assert.equal(found.crcs[page], crcs[page]);
    }
  });
  await fc.assert(property, RUNS);
});
