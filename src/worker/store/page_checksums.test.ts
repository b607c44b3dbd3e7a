import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import * as fc from "fast-check";
import { DecodeError } from "../../base/common/bytes.ts";
import { PAGE_BYTES } from "../../base/common/limits.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import { Payload } from "../../data_plane/payload.ts";
import {
  decodePageChecksums,
  encodePageChecksums,
  firstDamagedPage,
  PageChecksumBuilder,
} from "./page_checksums.ts";

const { kernel } = dataPlane();

test("PageChecksumBuilder gives the same checksums however the bytes are cut", async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.integer({ min: 0, max: 150_000 }), { maxLength: 6 }),
      fc.integer({ min: 1, max: 255 }),
      (pieces, factor) => {
        const lengthBytes = pieces.reduce((sum, piece) => sum + piece, 0);
        const block = Buffer.alloc(lengthBytes).map((_, at) => (at * factor) >> 3);
        const builder = new PageChecksumBuilder();
        let at = 0;
        for (const piece of pieces) {
          const bytes = block.subarray(at, at + piece);
          builder.append(Payload.of(bytes, piece % 2 === 0 ? kernel.pageCrcs(bytes) : null));
          at += piece;
        }
        const checksums = builder.finish(7n);
        assert.equal(checksums.crcs.length, Math.ceil(lengthBytes / PAGE_BYTES));
        for (const [page, crc] of checksums.crcs.entries()) {
          const bytes = block.subarray(
            page * PAGE_BYTES,
            Math.min(lengthBytes, (page + 1) * PAGE_BYTES),
          );
          assert.equal(crc, kernel.crc32c(bytes));
        }
      },
    ),
    { numRuns: 20 },
  );
});

test("decodePageChecksums() refuses every flipped bit and every cut of a side file", () => {
  const bytes = encodePageChecksums({
    blockId: 12345n,
    lengthBytes: 100_000,
    crcs: Uint32Array.of(1, 0xffff_ffff),
  });
  assert.equal(decodePageChecksums(bytes).lengthBytes, 100_000);
  for (let bit = 0; bit < bytes.length * 8; bit++) {
    const flipped = bytes.slice();
    flipped[bit >> 3] = (flipped[bit >> 3] as number) ^ (1 << (bit & 7));
    assert.throws(() => decodePageChecksums(flipped), DecodeError);
  }
  for (let length = 0; length < bytes.length; length++)
    assert.throws(() => decodePageChecksums(bytes.subarray(0, length)), DecodeError);
});

test("firstDamagedPage() finds the page of any flipped bit", async () => {
  const lengthBytes = 3 * PAGE_BYTES + 17;
  const block = Buffer.alloc(lengthBytes).map((_, at) => at * 31);
  const checksums = { blockId: 1n, lengthBytes, crcs: kernel.pageCrcs(block) };
  assert.equal(firstDamagedPage(checksums, 1, checksums.crcs.slice(1)), -1);
  await fc.assert(
    fc.property(fc.integer({ min: 0, max: lengthBytes * 8 - 1 }), (bit) => {
      const found = kernel.pageCrcs(
        block.map((byte, at) => (at === bit >> 3 ? byte ^ (1 << (bit & 7)) : byte)),
      );
      assert.equal(firstDamagedPage(checksums, 0, found), Math.floor(bit / 8 / PAGE_BYTES));
    }),
    { numRuns: 50 },
  );
});

test("a side file of version 1 can still be decoded", () => {
  const bytes = readFileSync("test/fixtures/worker/page_checksums_v1.bin");
  assert.deepEqual(decodePageChecksums(bytes), {
    blockId: 50331648n,
    lengthBytes: 2 * PAGE_BYTES + 1,
    crcs: Uint32Array.of(0xe306_9283, 0, 0xdead_beef),
  });
});
