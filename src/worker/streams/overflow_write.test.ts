import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { RockpoolError } from "../../base/common/errors.ts";
import { blockIdOf } from "../../base/common/ids.ts";
import { CHUNK_BYTES } from "../../base/common/limits.ts";
import { BlockWorker, RequestType } from "../../network/proto/gen/block_worker.ts";
import { HeldBlocks } from "../../network/proto/gen/rockpool_internal.ts";
import { writeBlockShape } from "../../network/rpc/write_messages.ts";
import { LocalUnderFileSystem } from "../../ufs/local/local_ufs.ts";
import { type MountedUfs, pathWithinStore } from "../../ufs/ufs_uri.ts";
import { noteRow } from "../store/overflow/overflow_notes.ts";
import { type Fixture, stageFile, until, withWorker } from "../worker_fixture.ts";
import { readBlock, writeBlock, writeLast } from "./block_calls_fixture.ts";

const blockId = blockIdOf(1n, 0);
const COMMAND = { type: RequestType.UFS_FALLBACK_BLOCK, id: blockId };
/** Longer than the cache, so that it begins there and has to move. */
const bytes = randomBytes(3 * CHUNK_BYTES + 77);
const whole = { blockId, length: bytes.length };

function withSmallCache(work: (fixture: Fixture) => Promise<void>, ufs?: MountedUfs) {
  const prepared = (fixture: Fixture) => {
    mkdirSync(fixture.ufsFolder, { recursive: true });
    fixture.master.placeOf = () => ({ mountId: 1n });
    return work(fixture);
  };
  return withWorker(prepared, { quotaBytes: 2 * CHUNK_BYTES, ...(ufs && { ufs }) });
}

const hidden = ({ ufsFolder }: Fixture) =>
  readdirSync(ufsFolder).map((name) => join(ufsFolder, name));
const isClean = (fixture: Fixture) =>
  hidden(fixture).length === 0 && readdirSync(join(fixture.blocksFolder, "overflow")).length === 0;

test("a note of version 1 decodes as it was written", () => {
  const stored = readFileSync("test/fixtures/worker/overflow_note_v1.bin");
  const ufsPath = "s3://b/.rockpool.tmp.0123456789ab.block-16777216";
  const note = { blockId, mountId: -5n, ufsPath, sideFile: Uint8Array.of(1, 2, 3) };
  const read = noteRow.decode(stored);
  assert.deepEqual({ ...read, sideFile: Uint8Array.from(read.sideFile) }, note);
  assert.deepEqual(Buffer.from(noteRow.encode(note)), stored);
});

test("a block that has room stays in the cache", () =>
  withSmallCache(async (fixture) => {
    await writeBlock(fixture.channel, COMMAND, bytes.subarray(0, 100));
    assert.deepEqual(hidden(fixture), []);
    assert.equal(fixture.worker.status().tiers[0]?.usedBytes, 100);
  }));

test("a small file that finds no room in a pack goes to the under store", () =>
  withSmallCache(async (fixture) => {
    const { channel, master } = fixture;
    await writeBlock(channel, { id: blockIdOf(2n, 0) }, bytes.subarray(0, 2 * CHUNK_BYTES));
    const small = bytes.subarray(0, 100);
    assert.equal(await writeLast(channel, { ...COMMAND, namesWorker: true }, small), undefined);
    assert.deepEqual(master.commits.at(-1), { blockId, lengthBytes: 100 });
    assert.deepEqual(
      hidden(fixture).map((path) => readFileSync(path)),
      [small],
    );
  }));

test("a block without room is served from the under store, also after a restart, until its file is persisted", () =>
  withSmallCache(async (fixture) => {
    const { master } = fixture;
    await writeBlock(fixture.channel, COMMAND, bytes);
    assert.deepEqual(master.commits, [{ blockId, lengthBytes: bytes.length }]);
    assert.equal(fixture.worker.status().tiers[0]?.usedBytes, 0);
    assert.deepEqual(
      hidden(fixture).map((path) => readFileSync(path).equals(bytes)),
      [true],
    );
    await assert.rejects(writeBlock(fixture.channel, COMMAND, bytes), { status: "ALREADY_EXISTS" });
    await writeBlock(fixture.channel, COMMAND, bytes, true);
    await fixture.worker.stop();
    master.blocks.clear();
    await fixture.startWorker();
    await until(() => master.blocks.has(blockId));
    assert.ok((await readBlock(fixture.channel, whole)).equals(bytes));
    const part = await readBlock(fixture.channel, { blockId, offset: CHUNK_BYTES - 3, length: 9 });
    assert.deepEqual(part, bytes.subarray(CHUNK_BYTES - 3, CHUNK_BYTES + 6));
    master.persistenceOf = () => "PERSISTED";
    await until(() => isClean(fixture) && !master.blocks.has(blockId));
  }));

test("a reader that opened the file before it was persisted gets the block from there", () =>
  withSmallCache(async ({ master, channel, ufsFolder }) => {
    const ufsPath = join(ufsFolder, "file");
    writeFileSync(ufsPath, bytes);
    const second = blockIdOf(1n, 1);
    const layout = { blockIds: [blockId, second], blockSizeBytes: 2 * CHUNK_BYTES };
    master.placeOf = () => ({ mountId: 1n, ufsPath, length: bytes.length, ...layout });
    const rest = bytes.subarray(2 * CHUNK_BYTES);
    const openUfsBlockOptions = { blockInUfsTier: true, mountId: 1n, noCache: true };
    const read = (ufs: Partial<typeof openUfsBlockOptions> = openUfsBlockOptions) =>
      readBlock(channel, { blockId: second, length: rest.length, openUfsBlockOptions: ufs });
    await assert.rejects(read(), { status: "NOT_FOUND" });
    master.persistenceOf = () => null;
    await assert.rejects(read({}), { status: "OUT_OF_RANGE" });
    master.persistenceOf = () => "PERSISTED";
    assert.ok((await read()).equals(rest));
    assert.ok((await read({})).equals(rest), "it was not yet on its way to the store");
  }));

test("a block that was changed in the under store is never served, and stays until its file is gone", () =>
  withSmallCache(async (fixture) => {
    await writeBlock(fixture.channel, COMMAND, bytes);
    const [path = ""] = hidden(fixture);
    writeFileSync(path, "changed", { flag: "r+" });
    await assert.rejects(readBlock(fixture.channel, whole), { status: "DATA_LOSS" });
    await until(() => !fixture.master.blocks.has(blockId));
    assert.deepEqual(hidden(fixture), [path]);
    fixture.master.persistenceOf = () => null;
    await until(() => isClean(fixture));
  }));

test("a block whose hidden file is missing is not reported until that is back", () =>
  withSmallCache(async (fixture) => {
    const { channel, master, worker } = fixture;
    await writeBlock(channel, COMMAND, bytes);
    const [path = ""] = hidden(fixture);
    renameSync(path, `${path}-away`);
    await assert.rejects(readBlock(channel, whole), { status: "NOT_FOUND" });
    assert.equal(await worker.openBlock(blockId), null);
    await until(() => !master.blocks.has(blockId));
    renameSync(`${path}-away`, path);
    await until(() => master.blocks.has(blockId));
    assert.ok((await readBlock(channel, whole)).equals(bytes));
  }));

test("FindMissing names a block whose hidden file others have removed", () =>
  withSmallCache(async (fixture) => {
    const missing = async () =>
      (await fixture.channel.unary(HeldBlocks.methods.FindMissing, { blockIds: [blockId] }))
        .blockIds;
    await writeBlock(fixture.channel, COMMAND, bytes);
    assert.deepEqual(await missing(), []);
    for (const path of hidden(fixture)) rmSync(path);
    assert.deepEqual(await missing(), [blockId]);
  }));

test("a block that is removed stays for its reader, and one that is given up leaves nothing", () =>
  withSmallCache(async (fixture) => {
    const { channel, worker } = fixture;
    await writeBlock(channel, COMMAND, bytes);
    const opened = (await worker.openBlock(blockId)) ?? assert.fail("the block is missing");
    await channel.unary(BlockWorker.methods.RemoveBlock, { blockId });
    const call = await channel.bidi(writeBlockShape);
    call.send({ command: { ...COMMAND, id: blockIdOf(2n, 0) } });
    for (let count = 0; count < 3; count++)
      call.send({ chunk: { data: bytes.subarray(0, CHUNK_BYTES) } });
    await until(() => hidden(fixture).length === 2);
    call.cancel();
    await until(() => readdirSync(join(fixture.blocksFolder, "overflow")).length === 1);
    for (let at = 0; at < bytes.length; at += CHUNK_BYTES) {
      using chunk = await opened.read(at, CHUNK_BYTES);
      assert.ok(chunk.bytes.equals(bytes.subarray(at, at + CHUNK_BYTES)));
    }
    await opened.close();
    await until(() => isClean(fixture));
  }));

test("a write that the under store refuses says both reasons, and keeps no room", () =>
  withSmallCache(async ({ channel, worker, ufsFolder }) => {
    rmSync(ufsFolder, { recursive: true });
    writeFileSync(ufsFolder, "no folder");
    const message =
      /^The cache has no room for block \d+, and it cannot be written to the under store: /;
    await assert.rejects(writeBlock(channel, COMMAND, bytes), { message });
    assert.equal(worker.status().tiers[0]?.usedBytes, 0);
  }));

test("readers of a store that hangs do not hold up those of cached blocks", () => {
  const held: (() => void)[] = [];
  class Hanging extends LocalUnderFileSystem {
    override async open(path: string) {
      await new Promise<void>((resolve) => held.push(resolve));
      return super.open(path);
    }
  }
  return withSmallCache(
    async ({ channel }) => {
      const cached = blockIdOf(2n, 0);
      await writeBlock(channel, { id: cached }, bytes.subarray(0, 5));
      await writeBlock(channel, COMMAND, bytes);
      const reads = Array.from({ length: 8 }, () => readBlock(channel, whole));
      await until(() => held.length === reads.length);
      assert.deepEqual(
        await readBlock(channel, { blockId: cached, length: 5 }),
        bytes.subarray(0, 5),
      );
      for (const release of held) release();
      for (const read of await Promise.all(reads)) assert.ok(read.equals(bytes));
    },
    (uri) => new Hanging(pathWithinStore(uri)),
  );
});

test("a block that cannot be read from the under store is persisted from another copy, or called lost", () =>
  withSmallCache(async (fixture) => {
    await writeBlock(fixture.channel, COMMAND, bytes);
    for (const path of hidden(fixture)) rmSync(path);
    const persisted = stageFile(fixture.channel, {
      ...{ fileId: 1n, mountId: 1n, tempUfsPath: join(fixture.ufsFolder, "file") },
      blocks: [{ blockId, length: bytes.length }],
    });
    await assert.rejects(persisted, { status: "DATA_LOSS", message: /^No worker has bytes 0 to/ });
  }));

test("a hidden file that the store does not give up keeps no others there", () => {
  class Keeping extends LocalUnderFileSystem {
    override async remove(path: string, isRecursive: boolean) {
      if (path.endsWith(`-${blockId}`)) throw new RockpoolError("PERMISSION_DENIED", "not yours");
      return super.remove(path, isRecursive);
    }
  }
  return withSmallCache(
    async (fixture) => {
      await writeBlock(fixture.channel, COMMAND, bytes);
      await writeBlock(fixture.channel, { ...COMMAND, id: blockIdOf(1n, 1) }, bytes);
      fixture.master.persistenceOf = () => null;
      await until(() => hidden(fixture).length === 1);
    },
    (uri) => new Keeping(pathWithinStore(uri)),
  );
});

test("hidden files are removed from a store that was just unmounted", () =>
  withSmallCache(async (fixture) => {
    const { master } = fixture;
    await writeBlock(fixture.channel, COMMAND, bytes);
    master.mounts.clear();
    master.persistenceOf = () => null;
    await until(() => isClean(fixture));
  }));
