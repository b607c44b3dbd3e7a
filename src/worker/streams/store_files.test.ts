import assert from "node:assert/strict";
import { mkdirSync, renameSync, statSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { blockIdOf, fileIdOfBlock } from "../../base/common/ids.ts";
import { CHUNK_BYTES } from "../../base/common/limits.ts";
import { BlockWorker } from "../../network/proto/gen/block_worker.ts";
import { readBlockCall } from "../../network/rpc/read_messages.ts";
import { FakeS3 } from "../../ufs/s3/s3_fixture.ts";
import { S3UnderFileSystem } from "../../ufs/s3/s3_ufs.ts";
import { type Fixture, withWorker } from "../worker_fixture.ts";

const { methods } = BlockWorker;
const BLOCK_BYTES = CHUNK_BYTES;

function versionOf(path: string): string {
  const { mtimeMs, size, ino } = statSync(path);
  return `${mtimeMs}-${size}-${ino}`;
}

/** A file of two blocks, each full of one letter. */
function fileIn({ ufsFolder, channel }: Fixture) {
  mkdirSync(ufsFolder, { recursive: true });
  const path = join(ufsFolder, "f");
  const requestOf = (container: number, sequence: number) => ({
    blockId: blockIdOf(BigInt(container), sequence),
    length: BLOCK_BYTES,
    openUfsBlockOptions: {
      ufsPath: `file://${path}`,
      mountId: 1n,
      offsetInFile: sequence * BLOCK_BYTES,
      blockSize: BLOCK_BYTES,
    },
  });
  return {
    path,
    requestOf,
    /** Replaces the file by another version, full of this letter. */
    write(letter: string): void {
      writeFileSync(`${path}.new`, Buffer.alloc(2 * BLOCK_BYTES, letter));
      renameSync(`${path}.new`, path);
    },
    /** Reads a block, and returns the letters in it. */
    async read(container: number, sequence: number): Promise<string> {
      const call = await channel.bidi(methods.ReadBlock);
      call.send({ ...requestOf(container, sequence), offset: 0, chunkSize: CHUNK_BYTES });
      const letters = new Set<string>();
      let length = 0;
      for await (const { chunk } of call.responses) {
        for (const letter of new Set(chunk?.data)) letters.add(String.fromCharCode(letter));
        length += chunk?.data?.length ?? 0;
      }
      assert.equal(length, BLOCK_BYTES);
      return [...letters].join("");
    },
  };
}

test("blocks are read and cached only from the version of a file that the masters know", () =>
  withWorker(async (fixture) => {
    const { master, channel, worker } = fixture;
    const file = fileIn(fixture);
    file.write("a");
    const former = fileIdOfBlock(blockIdOf(1n, 0));
    const next = fileIdOfBlock(blockIdOf(2n, 0));
    const known = new Map<bigint, string>([[former, versionOf(file.path)]]);
    master.persistenceOf = (id) => (known.has(id) ? "PERSISTED" : null);
    master.fingerprintOf = (id) => known.get(id);
    master.onCompare = () => {
      if (known.get(former) !== versionOf(file.path)) known.delete(former);
    };
    assert.equal(await file.read(1, 0), "a");
    assert.equal(master.questions.length, 1);

    file.write("b");
    const request = { ...file.requestOf(1, 1), async: false };
    // The masters do not know of the change yet; this read lets them find it.
    await assert.rejects(file.read(1, 1), {
      status: "OUT_OF_RANGE",
      message: /Open the file again/,
    });
    await assert.rejects(channel.unary(methods.Cache, request), { status: "OUT_OF_RANGE" });
    assert.equal(worker.status().blockCount, 1);
    assert.equal(await file.read(1, 0), "a");

    known.set(next, versionOf(file.path));
    assert.equal(await file.read(2, 0), "b");
    assert.equal(await file.read(2, 1), "b");
  }));

test("a file that has another inode number on the masters' machine is read once they have compared it", () =>
  withWorker(async (fixture) => {
    const { master } = fixture;
    const file = fileIn(fixture);
    file.write("a");
    const compared: bigint[] = [];
    master.onCompare = (id) => compared.push(id);
    master.fingerprintOf = () => versionOf(file.path).replace(/\d+$/, "77");
    assert.equal(await file.read(1, 0), "a");
    assert.equal(await file.read(1, 1), "a");
    assert.equal(compared.length, 1);
  }));

test("a file that others rename while it is read is read at its new place", () =>
  withWorker(async (fixture) => {
    const { master } = fixture;
    const file = fileIn(fixture);
    file.write("a");
    const version = versionOf(file.path);
    master.fingerprintOf = () => version;
    renameSync(file.path, `${file.path}2`);
    await assert.rejects(file.read(1, 0), { status: "NOT_FOUND" });
    master.placeOf = () => ({ mountId: 1n, ufsPath: `file://${file.path}2` });
    assert.equal(await file.read(1, 0), "a");
    // Another file has the old name by now.
    file.write("b");
    assert.equal(await file.read(1, 1), "a");
  }));

/** The file "a", moved to `${path}2`, and "b" of the same length and time at its old name. */
function twinsIn(fixture: Fixture) {
  const file = fileIn(fixture);
  const moved = `${file.path}2`;
  file.write("a");
  renameSync(file.path, moved);
  file.write("b");
  for (const path of [file.path, moved]) utimesSync(path, 1000, 1000);
  return { ...file, moved, version: versionOf(moved) };
}

for (const isKnown of [true, false])
  test(`a renamed file is not read from one of its length and time at the old name (version known: ${isKnown})`, () =>
    withWorker(async (fixture) => {
      const { read, moved, version } = twinsIn(fixture);
      fixture.master.fingerprintOf = () => (isKnown ? version : "");
      fixture.master.placeOf = () => ({ mountId: 1n, ufsPath: `file://${moved}` });
      assert.equal(await read(1, 0), "a");
    }));

test("a file is not read from one of its length and time that it replaces just then", () =>
  withWorker(async (fixture) => {
    const { read, path, moved, version } = twinsIn(fixture);
    fixture.master.fingerprintOf = () => version;
    fixture.master.onCompare = () => renameSync(moved, path);
    await assert.rejects(read(1, 0), /is being changed/);
    assert.equal(await read(1, 0), "a");
  }));

test("an archived file that no other worker has is refused for good", async () => {
  const s3 = new FakeS3();
  await s3.start();
  s3.put("f", "bytes");
  s3.archived.add("f");
  const ufs = () => new S3UnderFileSystem("/", s3.options);
  const refusal = /f: InvalidObjectState.*It is archived: restore it/;
  try {
    await withWorker(
      async ({ channel, master, port }) => {
        master.mounts.set(1n, { uri: "s3://bucket/", isReadOnly: false });
        const blockId = blockIdOf(1n, 0);
        const [own, other] = [port, port + 1].map((at) => ({ host: "127.0.0.1", port: at }));
        assert.ok(own !== undefined && other !== undefined);
        for (const [shape, status, places] of [
          [readBlockCall, "PERMISSION_DENIED", [own]],
          [methods.ReadBlock, "OUT_OF_RANGE", []], // Alluxio's clients give up after this one alone
          [readBlockCall, "FAILED_PRECONDITION", [own, other]], // found there by the next attempt
        ] as const) {
          master.places.set(blockId, places);
          const call = await channel.bidi(shape as typeof methods.ReadBlock);
          const openUfsBlockOptions = { ufsPath: "s3://bucket/f", mountId: 1n, blockSize: 5 };
          call.send({ blockId, offset: 0, length: 5, openUfsBlockOptions });
          const message = status === "FAILED_PRECONDITION" ? /InvalidObjectState/ : refusal;
          await assert.rejects(call.responses.next(), { status, message });
        }
      },
      { ufs },
    );
  } finally {
    s3.stop();
  }
});

test("an object is read under its etag, or its former one, only with the known length", async () => {
  const s3 = new FakeS3();
  await s3.start();
  const ufs = () => new S3UnderFileSystem("/", s3.options);
  try {
    s3.objects.set("f", { bytes: Buffer.from("bytes"), maker: undefined, etag: "old-2" });
    await ufs().rename("/f", "/g");
    await withWorker(
      async ({ channel, master }) => {
        master.mounts.set(1n, { uri: "s3://bucket/", isReadOnly: false });
        master.fingerprintOf = () => "old-2";
        const read = async (container: bigint, length: number) => {
          master.placeOf = () => ({ length });
          const call = await channel.bidi(methods.ReadBlock);
          const openUfsBlockOptions = {
            ufsPath: "s3://bucket/g",
            mountId: 1n,
            blockSize: length,
            noCache: true,
          };
          call.send({ blockId: blockIdOf(container, 0), offset: 0, length, openUfsBlockOptions });
          for await (const { chunk } of call.responses) assert.equal(chunk?.data?.length, length);
        };
        const changing = { message: /is being changed in the under store/ };
        await read(1n, 5);
        await assert.rejects(read(2n, 3), changing);
        // A gateway keeps the etag of a file that others change in its folder.
        s3.objects.set("g", { bytes: Buffer.from("more bytes"), maker: undefined, etag: "old-2" });
        await read(3n, 10);
        await assert.rejects(read(4n, 5), changing);
        s3.objects.set("g", {
          bytes: Buffer.from("yet more bytes"),
          maker: undefined,
          etag: "old-2",
        });
        await assert.rejects(read(3n, 10), changing);
      },
      { ufs },
    );
  } finally {
    s3.stop();
  }
});

test("an object whose reader names its version takes no call, until the bucket has another", async (t) => {
  const s3 = new FakeS3();
  await s3.start();
  t.after(() => s3.stop());
  const put = (text: string, etag: string) =>
    s3.objects.set("f", { bytes: Buffer.from(text), maker: undefined, etag });
  put("aaaabbbb", "old");
  await withWorker(
    async ({ channel, master }) => {
      master.mounts.set(1n, { uri: "s3://bucket/", isReadOnly: false });
      master.persistenceOf = () => null; // the masters have noticed the change
      const read = async (container: bigint, sequence: number) => {
        const call = await channel.bidi(methods.ReadBlock);
        const openUfsBlockOptions = {
          ufsPath: "s3://bucket/f",
          mountId: 1n,
          offsetInFile: 4 * sequence,
          blockSize: 4,
          noCache: true,
          version: { fingerprint: "old", lengthBytes: 8, blockBytes: 4 },
        };
        call.send({ blockId: blockIdOf(container, sequence), length: 4, openUfsBlockOptions });
        let text = "";
        for await (const { chunk } of call.responses) text += Buffer.from(chunk?.data ?? []);
        return text;
      };
      assert.deepEqual([await read(1n, 1), master.questions.length], ["bbbb", 0]);
      put("ccccdddd", "new");
      for (const container of [1n, 2n])
        await assert.rejects(read(container, 0), { status: "OUT_OF_RANGE" });
    },
    { ufs: () => new S3UnderFileSystem("/", s3.options) },
  );
});

test("in a folder, a named version does not save the call", () =>
  withWorker(async (fixture) => {
    const file = fileIn(fixture);
    file.write("a");
    fixture.master.persistenceOf = () => null; // by its ctime
    const fingerprint = versionOf(file.path);
    const version = { fingerprint, lengthBytes: 2 * BLOCK_BYTES, blockBytes: BLOCK_BYTES };
    const request = file.requestOf(1, 0);
    const call = await fixture.channel.bidi(methods.ReadBlock);
    call.send({ ...request, openUfsBlockOptions: { ...request.openUfsBlockOptions, version } });
    await assert.rejects(call.responses.next(), { status: "OUT_OF_RANGE" });
  }));
