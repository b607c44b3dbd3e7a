import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import { CHUNK_BYTES } from "../base/common/limits.ts";
import { dataPlane } from "./current_plane.ts";
import { Gatherer } from "./gatherer.ts";

test("pieces of any length become one payload, and no other buffer is kept", () => {
  const { freeBytes } = dataPlane().pool;
  for (const lengths of [[1], [127, 1], [5, 70_000, 3], [65_536, 65_536, 900_000, 17_504]]) {
    const pieces = lengths.map((length) => randomBytes(length));
    const gatherer = new Gatherer(CHUNK_BYTES);
    for (const piece of pieces) assert.equal(gatherer.add(piece), piece.length);
    using gathered = gatherer.take();
    assert.deepEqual(gathered?.bytes, Buffer.concat(pieces));
    assert.equal(gatherer.take(), null);
  }
  assert.equal(dataPlane().pool.freeBytes, freeBytes);
});

test("a full gatherer takes no more, and leaves the rest to the next one", () => {
  const gatherer = new Gatherer(10);
  const bytes = randomBytes(25);
  assert.equal(gatherer.add(bytes), 10);
  assert.equal(gatherer.isFull, true);
  using gathered = gatherer.take();
  assert.deepEqual(gathered?.bytes, bytes.subarray(0, 10));
});

test("a buffer of the pool that fills a gatherer at once is not copied", () => {
  using whole = dataPlane().pool.allocate(CHUNK_BYTES);
  const gatherer = new Gatherer(CHUNK_BYTES);
  gatherer.add(whole.bytes);
  using gathered = gatherer.take();
  assert.equal(gathered?.bytes.byteOffset, whole.bytes.byteOffset);
});
