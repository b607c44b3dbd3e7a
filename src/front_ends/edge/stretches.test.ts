import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import * as fc from "fast-check";
import { crc32c } from "../../base/kernels/fallback.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import { crcOf, piecesOf } from "./chunks.ts";
import { bodyOf } from "./edge_fixture.ts";
import { ChecksummedChunkReader, STRETCH_BYTES, stretchedBytes } from "./stretches.ts";

/**
 * Puts a body where the reader says, in pieces of some lengths. @param isMoved as runtimes do that
 * give memory back under another name
 */
function read(body: Uint8Array, cuts: readonly number[], isMoved: boolean): Buffer {
  const reader = new ChecksummedChunkReader();
  const found: Uint8Array[] = [];
  for (let at = 0, turn = 0; at < body.length; turn++) {
    const buffer = reader.buffer().subarray(0, cuts[turn % cuts.length]);
    const some = body.subarray(at, at + buffer.length);
    buffer.set(some);
    const memory = isMoved ? buffer.buffer.slice(0) : buffer.buffer;
    const stretch = reader.arrived(new Uint8Array(memory, buffer.byteOffset, some.length));
    if (stretch !== null) {
      assert.equal(crc32c(stretch.bytes), stretch.crc);
      found.push(stretch.bytes);
    }
    at += some.length;
  }
  return Buffer.concat(found);
}

test("a range of a block comes out of its body, however that arrives, and takes as many bytes as announced", async () => {
  const block = randomBytes(3 * STRETCH_BYTES + 7);
  const position = fc.oneof(
    fc.nat(block.length),
    fc.nat(3).map((at) => at * STRETCH_BYTES),
  );
  const cuts = fc.array(fc.integer({ min: 1, max: 400_000 }), { minLength: 1, maxLength: 5 });
  await fc.assert(
    fc.property(position, position, cuts, fc.boolean(), (one, other, lengths, isMoved) => {
      const [start, end] = one < other ? [one, other] : [other, one];
      const body = bodyOf(block, start, end);
      if (end > start) assert.equal(body.length, stretchedBytes(start, end));
      assert.ok(block.subarray(start, end).equals(read(body, [...lengths, 200_000], isMoved)));
    }),
    { numRuns: 60 },
  );
});

test("room() fails behind what is no stretch, whatever it is", () => {
  for (const [byte, says] of [
    [0, /stretch of 0 bytes/],
    [255, /stretch of 4294967295/],
  ] as const) {
    const reader = new ChecksummedChunkReader();
    reader.arrived(reader.buffer().fill(byte));
    assert.throws(() => reader.buffer(), says);
  }
});

test("pieces of a chunk cover it, and have the checksums of their bytes", async () => {
  const all = randomBytes(700_000);
  const sizes = fc.integer({ min: 65_536, max: 300_000 });
  await fc.assert(
    fc.property(fc.nat(all.length), sizes, fc.boolean(), (length, bytesMax, hasCrcs) => {
      const bytes = all.subarray(0, length);
      const crcs = hasCrcs ? dataPlane().kernel.pageCrcs(bytes) : null;
      const pieces = [...piecesOf({ bytes, crcs }, bytesMax)];
      for (const piece of pieces) {
        assert.ok(piece.bytes.length <= bytesMax);
        assert.equal(crcOf(piece, length), crc32c(piece.bytes, length));
      }
      assert.ok(bytes.equals(Buffer.concat(pieces.map((piece) => piece.bytes))));
    }),
    { numRuns: 30 },
  );
});
