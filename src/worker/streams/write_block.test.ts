import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { existsSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { RockpoolError } from "../../base/common/errors.ts";
import { blockIdOf } from "../../base/common/ids.ts";
import { CHUNK_BYTES } from "../../base/common/limits.ts";
import { BlockWorker } from "../../network/proto/gen/block_worker.ts";
import type { RpcChannel } from "../../network/rpc/channel.ts";
import { until, withWorker } from "../worker_fixture.ts";
import { readBlock, writeBlock, writeLast } from "./block_calls_fixture.ts";

const id = blockIdOf(1n, 0);
const write = (channel: RpcChannel, bytes: Uint8Array, isRepeat: boolean) =>
  writeBlock(channel, { id }, bytes, isRepeat);
const read = (channel: RpcChannel, length: number, blockId = id) =>
  readBlock(channel, { blockId, length });

test("a block whose commit got no answer can be written again on the same worker", () =>
  withWorker(async ({ channel, master, worker }) => {
    const bytes = randomBytes(CHUNK_BYTES + 5);
    await write(channel, bytes, false);
    await assert.rejects(write(channel, bytes, false), { status: "ALREADY_EXISTS" });
    await write(channel, bytes, true);
    assert.deepEqual(
      master.commits.map(({ blockId, lengthBytes }) => [blockId, lengthBytes]),
      [
        [id, bytes.length],
        [id, bytes.length],
      ],
    );
    await assert.rejects(write(channel, bytes.subarray(1), true), { status: "ALREADY_EXISTS" });
    assert.deepEqual(await read(channel, bytes.length), bytes);
    assert.equal(worker.status().blockCount, 1);
  }));

test("a standby learns of a packed file before the next regular heartbeat", () =>
  withWorker(
    async ({ channel, masters, blocksFolder }) => {
      await until(() => masters.every(({ heartbeats }) => heartbeats.length > 0));
      await writeLast(channel, { id, namesWorker: true }, randomBytes(5));
      assert.ok(!existsSync(join(blocksFolder, `${id}`)));
      await until(() => masters.every(({ blocks }) => blocks.has(id)));
    },
    { masterCount: 2, heartbeatIntervalMs: 3_600_000 },
  ));

for (const [what, command, lengthBytes, isPacked] of [
  ["a small file that waits for its store", { namesWorker: true }, 5, true],
  ["one that may overflow", { namesWorker: true, type: 2 }, 5, true],
  ["a larger one", { namesWorker: true }, 65_537, false],
  ["one of an older client", {}, 5, false],
  ["one that is only cached", { namesWorker: true, pinOnCreate: false }, 5, false],
] as const)
  test(`${what} ${isPacked ? "is packed" : "has a file, and is committed"}`, () =>
    withWorker(async ({ channel, master, blocksFolder }) => {
      await until(() => master.pinPolls > 1 && master.isKnown);
      const bytes = randomBytes(lengthBytes);
      const workerId = await writeLast(channel, { id, ...command }, bytes);
      assert.equal(existsSync(join(blocksFolder, `${id}`)), !isPacked);
      assert.equal(master.commits.length, workerId === undefined ? 1 : 0);
      assert.ok(isPacked || workerId === undefined);
      assert.deepEqual(await read(channel, lengthBytes), bytes);
      await until(() => master.blocks.has(id));
    }));

test("a write fails when its block was removed while the master committed it", () =>
  withWorker(async ({ channel, master }) => {
    master.onCommit = async (blockId) => {
      await channel.unary(BlockWorker.methods.RemoveBlock, { blockId });
    };
    await assert.rejects(write(channel, randomBytes(5), false), { status: "UNAVAILABLE" });
  }));

test("a block stays when it is unknown whether the master took it, and goes when it was refused", () =>
  withWorker(async ({ channel, master, worker }) => {
    const bytes = randomBytes(5);
    for (const [status, count] of [
      ["INTERNAL", 1],
      ["INVALID_ARGUMENT", 0],
    ] as const) {
      master.onCommit = () => {
        throw new RockpoolError(status, "No");
      };
      await assert.rejects(write(channel, bytes, true), { status });
      assert.equal(worker.status().blockCount, count);
      if (count === 0) continue;
      master.onCommit = () => {};
      await write(channel, bytes, true);
      await channel.unary(BlockWorker.methods.RemoveBlock, { blockId: id });
    }
  }));

test("a block that a client wrote by itself until there was no room goes on in a stream", () =>
  withWorker(
    async ({ channel, master, worker }) => {
      const { CreateLocalBlock, WriteBlock, RemoveBlock } = BlockWorker.methods;
      const bytes = randomBytes(3 * CHUNK_BYTES);
      const begunBytes = CHUNK_BYTES + 7;
      const blockId = blockIdOf(2n, 0);
      await write(channel, randomBytes(2 * CHUNK_BYTES), false);
      const begin = async (cleanupOnFailure: boolean) => {
        const local = await channel.bidi(CreateLocalBlock);
        const request = { blockId, spaceToReserve: 2 * CHUNK_BYTES, cleanupOnFailure };
        local.send(request);
        const path = (await local.responses.next()).value?.path ?? "";
        writeFileSync(path, bytes.subarray(0, begunBytes), { flag: "a" });
        local.send({ ...request, onlyReserveSpace: true });
        await assert.rejects(local.responses.next(), { status: "RESOURCE_EXHAUSTED" });
        // Alluxio's clients open the stream, and say only then what the worker has.
        const command = { type: 2 as const, id: blockId, offset: 0 };
        const createUfsBlockOptions = { mountId: 1n, fallback: true };
        const rest = await channel.bidi(WriteBlock);
        rest.send({ command: { ...command, createUfsBlockOptions } });
        const inStore = { ...createUfsBlockOptions, bytesInBlockStore: begunBytes };
        rest.send({ command: { ...command, createUfsBlockOptions: inStore } });
        return rest;
      };
      const lost = await begin(true);
      await assert.rejects(lost.responses.next(), { status: "INVALID_ARGUMENT" });
      const rest = await begin(false);
      await channel.unary(RemoveBlock, { blockId: id });
      for (let at = begunBytes; at < bytes.length; at += CHUNK_BYTES)
        rest.send({ chunk: { data: bytes.subarray(at, at + CHUNK_BYTES) } });
      rest.send({ command: { id: blockId, offset: bytes.length, flush: true } });
      assert.equal((await rest.responses.next()).value?.offset, bytes.length);
      rest.end();
      assert.equal((await rest.responses.next()).done, true);
      assert.deepEqual(master.commits.at(-1), { blockId, lengthBytes: bytes.length });
      assert.deepEqual(await read(channel, bytes.length, blockId), bytes);
      assert.equal(worker.status().tiers[0]?.usedBytes, bytes.length);
    },
    { quotaBytes: 4 * CHUNK_BYTES },
  ));

test("a block gives its room back when its file is gone before a stream goes on with it", () =>
  withWorker(async ({ channel, worker }) => {
    const { CreateLocalBlock, WriteBlock } = BlockWorker.methods;
    const local = await channel.bidi(CreateLocalBlock);
    local.send({ blockId: id, spaceToReserve: CHUNK_BYTES });
    rmSync((await local.responses.next()).value?.path ?? "");
    const rest = await channel.bidi(WriteBlock);
    rest.send({ command: { type: 2, id } });
    await assert.rejects(rest.responses.next(), { status: "NOT_FOUND" });
    assert.equal(worker.status().tiers[0]?.usedBytes, 0);
    local.cancel();
  }));
