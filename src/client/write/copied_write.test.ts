import assert from "node:assert/strict";
import { test } from "node:test";
import { RockpoolError } from "../../base/common/errors.ts";
import { CHUNK_BYTES } from "../../base/common/limits.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import { CopiedWrite } from "./copied_write.ts";
import { blockCommand } from "./worker_write.ts";
import { contextWith, streamTo, writeChunkTo } from "./write_fixture.ts";

/**
 * Writes a block of one chunk.
 * @param isLost called for each stream, with the position of its worker among `hosts`
 */
async function write(count: number, hosts: string[], isLost = (_worker: number) => false) {
  const committed: number[] = [];
  const context = contextWith(async ({ dataPort }) => {
    const stream = streamTo(isLost(dataPort));
    const end = () => {
      committed.push(dataPort);
      stream.end();
    };
    return { ...stream, end };
  }, hosts);
  const spaceBytes = CHUNK_BYTES;
  const command = blockCommand(1n, { spaceBytes, isPinned: true, mayOverflow: false });
  const placement = { what: "a block", command, spaceBytes, isExtra: false, signal: null };
  const block = new CopiedWrite(context, placement, count);
  await writeChunkTo(block);
  await block.close(false);
  assert.ok(committed.includes(block.address?.dataPort ?? -1));
  assert.equal(block.count, committed.length);
  return { workers: committed.sort() };
}

test("copies go to different hosts, and to different workers of one when there is no other", async () => {
  assert.deepEqual((await write(2, ["a", "a", "b"])).workers, [0, 2]);
  assert.deepEqual((await write(3, ["a", "a", "b"])).workers, [0, 1, 2]);
});

test("a block has fewer copies when there are too few workers", async () => {
  assert.deepEqual((await write(5, ["a", "b"])).workers, [0, 1]);
});

for (const lost of [0, 1])
  test(`a copy whose worker is lost goes to one without a copy, if there is one: worker ${lost}`, async () => {
    const isLost = (worker: number) => worker === lost;
    assert.deepEqual((await write(2, ["a", "b", "c"], isLost)).workers, [1 - lost, 2]);
    assert.deepEqual((await write(2, ["a", "b"], isLost)).workers, [1 - lost]);
  });

test("the last copy waits for a worker that comes back", async () => {
  let streamCount = 0;
  assert.equal((await write(2, ["a", "b"], () => streamCount++ < 5)).workers.length, 1);
});

test("an error that all workers give ends the write", async () => {
  const refuse = () => {
    throw new RockpoolError("NOT_FOUND", "The file is gone");
  };
  await assert.rejects(write(2, ["a", "b"], refuse), /The file is gone/);
});

test("the copies release their chunks, also when a worker is lost", async () => {
  const { freeBytes } = dataPlane().pool;
  await write(2, ["a", "b"]);
  await write(2, ["a", "b"], (worker) => worker === 1);
  assert.equal(dataPlane().pool.freeBytes, freeBytes);
});

/** A block with two copies at three workers, and the workers that have committed it. */
function begin(options: { spaceBytes: number; mayOverflow: boolean; isLost?: () => boolean }) {
  const { spaceBytes, mayOverflow, isLost = () => false } = options;
  const committed: number[] = [];
  const bidi: Parameters<typeof contextWith>[0] = async ({ dataPort }) => {
    const stream = streamTo(false);
    const end = () => {
      committed.push(dataPort);
      stream.end();
    };
    return { ...stream, end, drained: () => streamTo(dataPort === 0 && isLost()).drained() };
  };
  const context = contextWith(bidi, ["a", "b", "c"]);
  const command = blockCommand(1n, { spaceBytes, isPinned: true, mayOverflow });
  const placement = { what: "a block", command, spaceBytes, isExtra: false, signal: null };
  const block = new CopiedWrite(context, { ...placement, isSpaceOptional: mayOverflow }, 2);
  const writeChunk = () => {
    return writeChunkTo(block);
  };
  return { block, writeChunk, committed, memory: context.replayMemory ?? assert.fail() };
}

test("bytes that several copies keep count once", async () => {
  let isLost = false;
  const options = { spaceBytes: CHUNK_BYTES, mayOverflow: false, isLost: () => isLost };
  const { block, writeChunk, committed, memory } = begin(options);
  // Four chunks are kept in any case, and there is memory for two more.
  while (memory.take(CHUNK_BYTES));
  memory.giveBack(2 * CHUNK_BYTES);
  for (let count = 0; count < 5; count++) await writeChunk();
  isLost = true;
  await writeChunk();
  await block.close(false);
  assert.deepEqual(committed.sort(), [1, 2]);
  assert.deepEqual([memory.take(2 * CHUNK_BYTES), memory.take(1)], [true, false]);
});

test("a block that may overflow has its copies when it is larger than all workers", async () => {
  const { block, writeChunk, committed } = begin({
    spaceBytes: 2 * CHUNK_BYTES,
    mayOverflow: true,
  });
  await writeChunk();
  await block.close(false);
  assert.deepEqual(committed.sort(), [0, 1]);
});
