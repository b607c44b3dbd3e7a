import assert from "node:assert/strict";
import { after, test } from "node:test";
import { FakeCluster } from "../../../test/fake_cluster.ts";
import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import { FileSystem } from "../file_system.ts";

const KB = 1024;
const BYTES = Buffer.alloc(5 * KB, "x");

const cleanups: (() => Promise<void>)[] = [];
after(async () => {
  for (const cleanup of cleanups.reverse()) await cleanup();
});

async function setUp(hostName = "here") {
  const cluster = await FakeCluster.start({ masters: 1, workers: ["w1", "w2"] });
  cleanups.push(() => cluster.stop());
  const { masters } = cluster;
  const options = { masters, hostName, blockSizeBytes: KB, callTimeoutMs: 5000 };
  const files = await FileSystem.connect(options);
  cleanups.push(() => files.close());
  return { cluster, files, workers: [cluster.worker("w1"), cluster.worker("w2")] as const };
}

const sorted = (ids: readonly bigint[]) => [...ids].sort((a, b) => (a < b ? -1 : 1));

test("load() has each block fetched that no worker has, by one worker each, and nothing else", async () => {
  const { cluster, files, workers } = await setUp();
  await files.writeFile("/f", BYTES, { writeType: "THROUGH" });
  assert.equal(await files.load("/f"), "loaded");
  const blocks = cluster.files.get("/f")?.blocks ?? [];
  assert.equal(blocks.length, 5);
  assert.deepEqual(sorted(workers.flatMap(({ cached }) => cached)), blocks);
  await files.writeFile("/cached", BYTES, { writeType: "CACHE_THROUGH" });
  assert.equal(await files.load("/cached"), "cached");
  assert.equal(await files.load("/cached", { isLocal: false }), "cached");
  assert.equal(workers.flatMap(({ cached }) => cached).length, 5);
});

test("load() goes to another worker when one fails, and says what the last one said", async () => {
  const { files, workers } = await setUp();
  await files.writeFile("/f", BYTES, { writeType: "THROUGH" });
  const [one, two] = workers;
  one.cacheFailure = new RockpoolError("RESOURCE_EXHAUSTED", "w1 is full");
  assert.equal(await files.load("/f"), "loaded");
  assert.deepEqual([one.cached.length, two.cached.length], [0, 5]);
  two.cacheFailure = new RockpoolError("NOT_FOUND", "the file is gone");
  await assert.rejects(files.load("/f"), (error) => {
    assert.ok(error instanceof RockpoolError);
    return /w1 is full|the file is gone/.test(error.message);
  });
});

test("load() with isLocal fills the worker of this host with what others have, and needs one", async () => {
  const { files, workers } = await setUp("w2");
  await files.onWorkers(["w1"]).writeFile("/f", BYTES, { writeType: "MUST_CACHE" });
  assert.equal(await files.load("/f"), "cached");
  assert.equal(await files.load("/f", { isLocal: true }), "loaded");
  assert.deepEqual([workers[0].cached.length, workers[1].cached.length], [0, 5]);
  const elsewhere = await setUp("nowhere");
  await elsewhere.files.writeFile("/f", BYTES, { writeType: "THROUGH" });
  await assert.rejects(elsewhere.files.load("/f", { isLocal: true }), (error) =>
    isRockpoolError(error, "FAILED_PRECONDITION"),
  );
});

test("load() leaves a file alone that is being written, and names a block that is nowhere", async () => {
  const { files, workers } = await setUp();
  const out = await files.createFile("/open");
  assert.equal(await files.load("/open"), "incomplete");
  out.destroy();
  await files.writeFile("/lost", BYTES, { writeType: "MUST_CACHE" });
  for (const { blocks } of workers) blocks.clear();
  await assert.rejects(files.load("/lost"), (error) => isRockpoolError(error, "DATA_LOSS"));
});

test("load() ends when its caller gives up", async () => {
  const { files } = await setUp();
  await files.writeFile("/f", BYTES, { writeType: "THROUGH" });
  await assert.rejects(files.load("/f", { signal: AbortSignal.abort() }), (error) =>
    isRockpoolError(error, "CANCELLED"),
  );
});
