import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { blockIdOf, fileIdOfBlock } from "../../base/common/ids.ts";
import { CHUNK_BYTES } from "../../base/common/limits.ts";
import { BlockWorker } from "../../network/proto/gen/block_worker.ts";
import type { RpcChannel } from "../../network/rpc/channel.ts";
import { type Fixture, until, withWorker } from "../worker_fixture.ts";

const id = (container: number) => blockIdOf(BigInt(container), 0);
const LENGTH_BYTES = CHUNK_BYTES + 70_000;
const bytesOf = (container: number, lengthBytes = LENGTH_BYTES) => {
  const seed = createHash("sha256").update(`${container}`).digest();
  return Buffer.alloc(lengthBytes, seed);
};

async function read(channel: RpcChannel, container: number): Promise<Buffer> {
  const call = await channel.bidi(BlockWorker.methods.ReadBlock);
  call.send({ blockId: id(container), offset: 0, length: LENGTH_BYTES });
  const pieces: Buffer[] = [];
  for await (const { chunk } of call.responses) pieces.push(Buffer.from(chunk?.data ?? []));
  return Buffer.concat(pieces);
}

async function write(channel: RpcChannel, container: number, bytes: Uint8Array): Promise<void> {
  const call = await channel.bidi(BlockWorker.methods.WriteBlock);
  call.send({ command: { id: id(container), spaceToReserve: bytes.length } });
  call.send({ chunk: { data: bytes } });
  call.end();
  for await (const _ of call.responses);
}

/** Leaves the worker's directory as Alluxio's worker would, with these blocks, and starts on it. */
async function startOnAlluxios(fixture: Fixture, blocks: readonly number[]): Promise<void> {
  await fixture.worker.stop();
  rmSync(fixture.blocksFolder, { recursive: true });
  mkdirSync(join(fixture.blocksFolder, ".tmp_blocks", "3"), { recursive: true });
  writeFileSync(join(fixture.blocksFolder, ".tmp_blocks", "3", "7-1"), "half a block");
  for (const n of blocks) writeFileSync(join(fixture.blocksFolder, `${id(n)}`), bytesOf(n));
  await fixture.startWorker();
}

const setAside = ({ blocksFolder }: Fixture) => {
  const folder = `${blocksFolder}.set-aside`;
  return existsSync(folder) ? readdirSync(folder).sort() : [];
};
const sideFiles = ({ blocksFolder }: Fixture) =>
  readdirSync(join(blocksFolder, "checksums")).sort();

test("blocks that Alluxio left are served at once, and get checksums; others are set aside", () =>
  withWorker(async (fixture) => {
    const { master, blocksFolder } = fixture;
    master.fromBackup = new Map([
      [id(1), LENGTH_BYTES],
      [id(2), LENGTH_BYTES],
      [id(3), LENGTH_BYTES - 1],
    ]);
    await startOnAlluxios(fixture, [1, 2, 3, 4]);
    await until(() => master.blocks.has(id(2)) && setAside(fixture).length === 2);
    for (const n of [1, 2]) assert.deepEqual(await read(fixture.channel, n), bytesOf(n));
    assert.deepEqual([...master.blocks].sort(), [id(1), id(2)]);
    assert.deepEqual(setAside(fixture), [`${id(3)}`, `${id(4)}`]);
    assert.deepEqual(readFileSync(`${blocksFolder}.set-aside/${id(3)}`), bytesOf(3));
    const reasons = fixture.events.flatMap((event) =>
      event.kind === "foundBlockSetAside" ? [`${event.path}: ${event.reason}`] : [],
    );
    assert.match(reasons.join("\n"), new RegExp(`/${id(3)}: it has ${LENGTH_BYTES} B, and the`));
    await until(() => sideFiles(fixture).length === 2);
    await fixture.worker.stop();
    assert.deepEqual(readdirSync(join(blocksFolder, "adopted")), []);
    assert.equal(fixture.worker.status().blockCount, 2);
    // From now on damage is noticed.
    const damaged = bytesOf(1);
    damaged[CHUNK_BYTES + 9] = 0;
    writeFileSync(join(blocksFolder, `${id(1)}`), damaged);
    await fixture.startWorker();
    await assert.rejects(read(fixture.channel, 1), { status: "DATA_LOSS" });
    assert.deepEqual(await read(fixture.channel, 2), bytesOf(2));
  }));

test("blocks are kept while the backup may still come, and a client's new block moves one away", () =>
  withWorker(async (fixture) => {
    const { master, blocksFolder, events } = fixture;
    await startOnAlluxios(fixture, [1, 2]);
    await until(() => events.some(({ kind }) => kind === "foundBlocksUnknown"));
    assert.deepEqual([fixture.worker.status().blockCount, setAside(fixture)], [0, []]);
    assert.equal(fixture.worker.status().tiers[0]?.usedBytes, 2 * LENGTH_BYTES);
    await fixture.worker.stop();
    master.fromBackup = new Map([[id(1), LENGTH_BYTES]]);
    master.isLeader = false;
    await fixture.startWorker();
    const written = write(fixture.channel, 2, Buffer.from("new"));
    await until(() => setAside(fixture).length === 1);
    assert.deepEqual(setAside(fixture), [`${id(2)}`]);
    master.isLeader = true;
    await written;
    await until(() => master.blocks.has(id(1)));
    assert.deepEqual(await read(fixture.channel, 1), bytesOf(1));
    assert.ok(existsSync(join(blocksFolder, `${id(1)}`)));
  }));

test("a cluster that began without a backup and is in use has none of the blocks", () =>
  withWorker(async (fixture) => {
    const { master, events } = fixture;
    await startOnAlluxios(fixture, [1, 2]);
    await until(() => events.some(({ kind }) => kind === "foundBlocksUnknown"));
    await write(fixture.channel, 5, Buffer.from("new"));
    await until(() => setAside(fixture).length === 2);
    assert.deepEqual([...master.blocks], [id(5)]);
    assert.equal(fixture.worker.status().tiers[0]?.usedBytes, 3);
  }));

test("a block whose checksums are lost is served if it may be the only copy, and else removed", () =>
  withWorker(async (fixture) => {
    const { master, blocksFolder, events } = fixture;
    for (const n of [1, 2, 3, 4, 5]) await write(fixture.channel, n, bytesOf(n));
    await fixture.worker.stop();
    const side = (n: number) => join(blocksFolder, "checksums", `${id(n)}`);
    rmSync(side(1));
    writeFileSync(side(2), Buffer.alloc(readFileSync(side(2)).length, 7));
    rmSync(side(3));
    truncateSync(side(4), 0); // as after a power cut
    truncateSync(join(blocksFolder, `${id(5)}`), LENGTH_BYTES - 1);
    const inStore = fileIdOfBlock(id(3));
    master.persistenceOf = (fileId) => (fileId === inStore ? "PERSISTED" : "NOT_PERSISTED");
    master.isLeader = false;
    await fixture.startWorker();
    assert.equal(fixture.worker.status().tiers[0]?.usedBytes, 5 * LENGTH_BYTES - 1);
    master.isLeader = true;
    await until(() => fixture.worker.status().blockCount === 2 && setAside(fixture).length === 2);
    for (const n of [1, 2]) assert.deepEqual(await read(fixture.channel, n), bytesOf(n));
    assert.deepEqual(setAside(fixture), [`${id(4)}`, `${id(5)}`]);
    assert.deepEqual(readFileSync(`${blocksFolder}.set-aside/${id(4)}`), bytesOf(4));
    const dropped = events.flatMap((event) =>
      event.kind === "blockFileDropped" ? [event.path] : [],
    );
    assert.deepEqual(dropped, [join(blocksFolder, `${id(3)}`)]);
    await until(() => sideFiles(fixture).length === 2);
  }));

test("blocks stay those of this cluster when the folder of checksums is gone", () =>
  withWorker(async (fixture) => {
    const { master, blocksFolder } = fixture;
    await write(fixture.channel, 1, bytesOf(1));
    await fixture.worker.stop();
    rmSync(join(blocksFolder, "checksums"), { recursive: true });
    master.persistenceOf = () => "NOT_PERSISTED";
    await fixture.startWorker();
    await until(() => fixture.worker.status().blockCount === 1);
    assert.deepEqual(await read(fixture.channel, 1), bytesOf(1));
  }));
