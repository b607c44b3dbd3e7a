/**
 * Files that are larger than the cache, with `alluxio.user.file.ufs.tier.enabled`.
 * @module
 */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdtempSync, readdirSync, readFileSync, rmSync, statfsSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import { PutObjectCommand } from "@aws-sdk/client-s3";
import { mountTmpfs, NO_TMPFS } from "../../src/base/world/tmpfs_fixture.ts";
import { FileSystem } from "../../src/library.ts";
import { LocalCluster } from "./local_cluster.ts";
import { S3Proxy } from "./s3_proxy.ts";
import { reasonNotToMount } from "./this_host.ts";

const MIB = 2 ** 20;
const CACHE_BYTES = 12 * MIB;
const bytes = randomBytes(3 * CACHE_BYTES + 5);

async function start(t: TestContext, workers: number, ...more: readonly string[]) {
  const definitions = [
    "alluxio.user.file.ufs.tier.enabled=true",
    "alluxio.user.block.size.bytes.default=4MB",
    ...more,
  ];
  const cluster = await LocalCluster.start({
    masters: 1,
    workers,
    workerBytes: CACHE_BYTES,
    definitions,
  });
  const files = await FileSystem.connect({ masters: cluster.masters });
  t.after(async () => {
    await files.close();
    await cluster.stop();
  });
  const store = join(cluster.dir, "underFSStorage");
  const hidden = () => readdirSync(store).filter((name) => name.startsWith(".rockpool.tmp."));
  const isWhole = async (path: string) => assert.ok(bytes.equals(await files.readFile(path)), path);
  return { cluster, files, store, hidden, isWhole };
}

test("a log of two appenders outgrows the cache", async (t) => {
  const { files, store } = await start(t, 1);
  const expected = Buffer.alloc(2 * CACHE_BYTES);
  const appender = async (from: number) => {
    for (let at = from; at < from + CACHE_BYTES; at += 1.5 * MIB) {
      const record = bytes.subarray(at, at + 1.5 * MIB);
      record.copy(expected, (await files.appendFile("/log", record)).offsetBytes);
    }
  };
  await Promise.all([0, CACHE_BYTES].map(appender));
  assert.ok(expected.equals(await files.readFile("/log")));
  await files.getStatus("/log", { awaitsPersist: true });
  assert.ok(expected.equals(readFileSync(join(store, "log"))));
});

test("a file outlives kill -9 of its workers, is persisted under its new name, and leaves nothing", async (t) => {
  const { cluster, files, store, hidden, isWhole } = await start(t, 2);
  await files.writeFile("/out/part", bytes, { persistWaitMs: -1 });
  const keptCount = hidden().length;
  assert.ok(keptCount > 0);
  await files.writeFile("/removed", bytes, { persistWaitMs: -1 });
  await files.delete("/removed");
  for (const number of [1, 2]) {
    cluster.kill("worker", number, "SIGKILL");
    await cluster.until("it has ended", () => !cluster.isRunning("worker", number));
    await cluster.startProcess("worker", number);
  }
  await isWhole("/out/part");
  await cluster.until("the removed file has left", () => hidden().length === keptCount);
  const opened = await files.openFile("/out/part");
  await files.rename("/out", "/done", { persists: true });
  await cluster.until("the blocks have left", () => hidden().length === 0);
  assert.ok(readFileSync(join(store, "done", "part")).equals(bytes));
  await isWhole("/done/part");
  assert.ok(bytes.equals(await buffer(opened.chunks())), "for a reader that opened it before");
  await files.writeFile("/one block", bytes, { blockSizeBytes: 64 * MIB });
  await isWhole("/one block");
});

test("the S3 API writes such files, in blocks of the masters' size", async (t) => {
  const { cluster, files, isWhole } = await start(
    t,
    1,
    "alluxio.user.file.writetype.default=ASYNC_THROUGH",
  );
  const proxy = await S3Proxy.start(cluster);
  const s3 = proxy.connect();
  try {
    await files.createDirectory("/bucket");
    await s3.send(new PutObjectCommand({ Bucket: "bucket", Key: "large", Body: bytes }));
  } finally {
    s3.destroy();
    await proxy.stop();
  }
  await isWhole("/bucket/large");
  assert.equal((await files.getStatus("/bucket/large")).blockSizeBytes, 4 * MIB);
});

/** One worker whose blocks lie on a RAM disk of this size. */
async function startOnRamDisk(t: TestContext, sizeBytes: number) {
  const ram = mkdtempSync(join(tmpdir(), "rockpool-ram-"));
  const unmount = mountTmpfs(ram, sizeBytes);
  assert.ok(unmount, NO_TMPFS);
  t.after(() => {
    unmount();
    rmSync(ram, { recursive: true });
  });
  return { ram, ...(await start(t, 1, `alluxio.worker.tieredstore.level0.dirs.path=${ram}`)) };
}

test("blocks move when a RAM disk ends before its quota", {
  skip: reasonNotToMount(),
}, async (t) => {
  const { ram, cluster, files, store, hidden, isWhole } = await startOnRamDisk(t, CACHE_BYTES);
  const names = ["a", "b", "c"];
  await Promise.all(names.map((name) => files.writeFile(`/${name}`, bytes)));
  assert.ok(readdirSync(join(ram, "alluxioworker")).includes("overflow"));
  for (const name of names) await isWhole(`/${name}`);
  const isDone = () => hidden().length === 0 && readdirSync(store).length === names.length;
  await cluster.until("all are persisted", isDone);
  for (const name of names) assert.ok(readFileSync(join(store, name)).equals(bytes), name);
});

test("a RAM disk without a free page takes more files, and its worker starts after kill -9", {
  skip: reasonNotToMount(),
}, async (t) => {
  const { ram, cluster, files, isWhole } = await startOnRamDisk(t, MIB / 8);
  const small = bytes.subarray(0, 1000);
  const paths = Array.from({ length: 24 }, (_, number) => `/${number}`);
  for (const path of paths) await files.writeFile(path, small, { persistWaitMs: -1 });
  assert.equal(statfsSync(ram).bavail, 0);
  await files.writeFile("/large", bytes, { persistWaitMs: -1 });
  cluster.kill("worker", 1, "SIGKILL");
  await cluster.until("it has ended", () => !cluster.isRunning("worker", 1));
  await cluster.startProcess("worker", 1);
  await isWhole("/large");
  for (const path of paths) assert.ok(small.equals(await files.readFile(path)), path);
});
