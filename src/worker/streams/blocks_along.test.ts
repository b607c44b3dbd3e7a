import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { RockpoolError } from "../../base/common/errors.ts";
import { blockIdOf } from "../../base/common/ids.ts";
import { CHUNK_BYTES } from "../../base/common/limits.ts";
import { BlockWorker } from "../../network/proto/gen/block_worker.ts";
import { writeBlockShape } from "../../network/rpc/write_messages.ts";
import { type Fixture, withWorker } from "../worker_fixture.ts";
import { STAGING_NAME } from "./block_calls_fixture.ts";

const BLOCK_BYTES = 2 * CHUNK_BYTES;
const content = randomBytes(2 * BLOCK_BYTES + 17);
const id = (sequence: number) => blockIdOf(7n, sequence);
const lengths = [BLOCK_BYTES, BLOCK_BYTES, 17];

/** A stream that writes a file to the under store. */
async function begin({ channel, ufsFolder }: Fixture) {
  const call = await channel.bidi(writeBlockShape);
  const createUfsFileOptions = { ufsPath: `file://${ufsFolder}/${STAGING_NAME}`, mountId: 1n };
  call.send({ command: { type: 1, id: -1n, createUfsFileOptions }, isCommitExplicit: true });
  return call;
}

/**
 * Writes a file of three blocks to the under store, and names each block.
 * @returns the file there, and the worker that is to be told to the masters with the last block
 */
async function write(fixture: Fixture) {
  const call = await begin(fixture);
  for (let at = 0; at < content.length; at += CHUNK_BYTES) {
    if (at % BLOCK_BYTES === 0)
      call.send({ command: { type: 0, id: id(at / BLOCK_BYTES), spaceToReserve: BLOCK_BYTES } });
    call.send({ chunk: { data: content.subarray(at, at + CHUNK_BYTES) } });
  }
  call.send({ commitLength: content.length, isWithFile: true });
  call.end();
  let workerId: bigint | undefined;
  for await (const { lastBlockWorkerId } of call.responses) workerId = lastBlockWorkerId;
  return { bytes: readFileSync(join(fixture.ufsFolder, STAGING_NAME)), workerId };
}

test("a file for the under store is cached in the blocks that its client names", () =>
  withWorker(async (fixture) => {
    const { bytes, workerId } = await write(fixture);
    assert.ok(bytes.equals(content));
    assert.equal(workerId, fixture.worker.status().workerId);
    // The client tells the masters of the last one.
    assert.deepEqual(
      fixture.master.commits,
      lengths.slice(0, -1).map((lengthBytes, at) => ({ blockId: id(at), lengthBytes })),
    );
    for (const [at, lengthBytes] of lengths.entries()) {
      const block = readFileSync(join(fixture.blocksFolder, `${id(at)}`));
      assert.ok(block.equals(content.subarray(at * BLOCK_BYTES, at * BLOCK_BYTES + lengthBytes)));
    }
  }));

test("a block that cannot be cached fails no write to the under store", async () => {
  const refuse = (fixture: Fixture) => {
    fixture.master.onCommit = (blockId) => {
      if (blockId === id(1)) throw new RockpoolError("NOT_FOUND", "The file of this block is gone");
    };
  };
  await withWorker(async (fixture) => {
    refuse(fixture);
    const { bytes, workerId } = await write(fixture);
    assert.ok(bytes.equals(content));
    assert.equal(workerId, undefined);
    assert.equal(fixture.worker.status().blockCount, 1);
  });
  await withWorker(
    async (fixture) => {
      assert.ok((await write(fixture)).bytes.equals(content));
      assert.equal(fixture.worker.status().tiers[0]?.usedBytes, 0);
    },
    { quotaBytes: CHUNK_BYTES },
  );
});

test("a write that is given up leaves neither file nor blocks", () =>
  withWorker(async (fixture) => {
    const { worker } = fixture;
    const call = await begin(fixture);
    call.send({ command: { type: 0, id: id(0) } });
    call.send({ chunk: { data: content.subarray(0, CHUNK_BYTES) } });
    call.end();
    await assert.rejects(
      async () => {
        for await (const _ of call.responses);
      },
      { status: "CANCELLED" },
    );
    assert.deepEqual([worker.status().blockCount, worker.status().tiers[0]?.usedBytes], [0, 0]);
  }));

test("a write that is sent again finds the blocks that were finished before", () =>
  withWorker(async (fixture) => {
    const { channel, worker } = fixture;
    const call = await begin(fixture);
    call.send({ command: { type: 0, id: id(0) } });
    for (let at = 0; at < BLOCK_BYTES; at += CHUNK_BYTES)
      call.send({ chunk: { data: content.subarray(at, at + CHUNK_BYTES) } });
    call.send({ command: { type: 0, id: id(1) } });
    call.end();
    await assert.rejects(
      async () => {
        for await (const _ of call.responses);
      },
      { status: "CANCELLED" },
    );
    assert.equal(worker.status().blockCount, 1);
    await write(fixture);
    assert.equal(worker.status().blockCount, lengths.length);
    await channel.unary(BlockWorker.methods.RemoveBlock, { blockId: id(0) });
    assert.equal(worker.status().tiers[0]?.usedBytes, content.length - BLOCK_BYTES);
  }));

for (const chunks of [["small"], ["in ", "two"]])
  test(`a small file is packed only if it comes as one chunk (${chunks.length})`, () =>
    withWorker(async (fixture) => {
      const text = chunks.join("");
      const call = await begin(fixture);
      call.send({ command: { type: 0, id: id(0), spaceToReserve: BLOCK_BYTES } });
      for (const chunk of chunks) call.send({ chunk: { data: Buffer.from(chunk) } });
      call.send({ commitLength: text.length, isWithFile: true });
      call.end();
      for await (const _ of call.responses);
      const file = join(fixture.blocksFolder, chunks.length === 1 ? "packs/256" : `${id(0)}`);
      assert.equal(readFileSync(file, "utf8"), text);
      assert.equal(fixture.worker.status().tiers[0]?.usedBytes, text.length);
    }));
