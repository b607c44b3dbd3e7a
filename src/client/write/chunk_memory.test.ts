import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import { WriteRequest } from "../../proto/gen/block_worker.ts";
import { type Chunk, GrowingChunk } from "./chunk_memory.ts";
import { CHUNK_BYTES, ReplayMemory } from "./replay_memory.ts";

const bytesOf = ({ encoded }: Chunk) => Buffer.from(WriteRequest.decode(encoded).chunk?.data ?? []);

test("pieces of any length become one message", () => {
  for (const lengths of [[1], [127, 1], [5, 70_000, 3], [65_536, 65_536, 900_000, 17_504]]) {
    const pieces = lengths.map((length) => randomBytes(length));
    const growing = new GrowingChunk(new ReplayMemory(), CHUNK_BYTES, lengths[0] ?? 0);
    for (const piece of pieces) assert.equal(growing.add(piece), piece.length);
    const chunk = growing.finish(1);
    assert.equal(chunk.lengthBytes, Buffer.concat(pieces).length);
    assert.deepEqual(bytesOf(chunk), Buffer.concat(pieces));
  }
});

test("a full chunk takes no more, and leaves the rest to the next one", () => {
  const growing = new GrowingChunk(new ReplayMemory(), 10, 25);
  const bytes = randomBytes(25);
  assert.equal(growing.add(bytes), 10);
  assert.equal(growing.isFull, true);
  assert.deepEqual(bytesOf(growing.finish(1)), bytes.subarray(0, 10));
});

test("the memory of a chunk is used again when the last of its streams has ended", () => {
  const memory = new ReplayMemory();
  const growing = new GrowingChunk(memory, CHUNK_BYTES, CHUNK_BYTES);
  growing.add(Buffer.alloc(CHUNK_BYTES));
  const chunk = growing.finish(2);
  chunk.release(memory);
  assert.equal(memory.spare(), undefined);
  chunk.release(memory);
  assert.equal(memory.spare()?.buffer, chunk.encoded.buffer);
});
