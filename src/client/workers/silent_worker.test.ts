import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { FakeCluster, type FakeWorker, until } from "../../../test/fake_cluster.ts";
import { TcpProxy } from "../../../test/fakes/proxy.ts";
import { RockpoolError } from "../../base/common/errors.ts";
import { FileSystem } from "../file_system.ts";

/** Longer than any test, so that only hedging ends a wait. */
const NEVER_MS = 3_600_000;

/** A client on the host of the worker `near`, whose link can be frozen. */
async function start(t: TestContext) {
  const cluster = await FakeCluster.start({ masters: 1, workers: ["near", "far"] });
  const [near, far] = cluster.workers as [FakeWorker, FakeWorker];
  const proxy = await TcpProxy.start(near.port);
  proxy.passesClose = false;
  near.port = proxy.port;
  const files = await FileSystem.connect({
    masters: cluster.masters,
    hostName: "near",
    writeType: "MUST_CACHE",
    timeouts: { streamStallMs: NEVER_MS, commitMs: NEVER_MS },
  });
  t.after(async () => {
    proxy.stop();
    await files.close();
    await cluster.stop();
  });
  await files.writeFile("/cached", "cached");
  assert.equal(near.blocks.size, 1);
  const freeze = (isFrozen: boolean) => {
    proxy.admission = isFrozen ? "frozen" : "open";
    proxy.connectionCount = 0;
    proxy.freeze(isFrozen);
  };
  const read = async (path: string) => String(Buffer.from(await files.readFile(path)));
  return { cluster, near, far, files, proxy, freeze, read };
}

test("a read goes to the under store through another worker, and back after the silence", async (t) => {
  const { cluster, near, far, files, freeze, read } = await start(t);
  await files.writeFile("/stored", "stored", { writeType: "CACHE_THROUGH" });
  assert.equal(cluster.files.get("/stored")?.isPersisted, true);
  freeze(true);
  for (let time = 0; time < 5; time++) assert.equal(await read("/stored"), "stored");
  assert.equal(far.reads.length, 5);
  freeze(false);
  assert.equal(await read("/cached"), "cached");
  assert.ok(near.reads.length <= 2, "only the first of the five reads went to the silent worker");
  while (near.reads.length <= 2) await read("/stored");
});

test("a read of the only replica waits for its silent worker", async (t) => {
  const { proxy, freeze, read } = await start(t);
  freeze(true);
  const reading = read("/cached");
  await until(() => proxy.connectionCount >= 2); // the first ping has timed out
  freeze(false);
  assert.equal(await reading, "cached");
});

test("a read is hedged to another replica when its worker answers only pings", async (t) => {
  const { near, far, read } = await start(t);
  for (const [id, bytes] of near.blocks) far.blocks.set(id, bytes);
  near.readsAfter = new Promise(() => {});
  assert.equal(await read("/cached"), "cached");
  assert.deepEqual([near.reads.length, far.reads.length], [1, 1]);
});

test("writes move from a silent worker to another", async (t) => {
  const { far, files, freeze, read } = await start(t);
  freeze(true);
  for (const path of ["/first", "/second"]) await files.writeFile(path, path);
  assert.equal(far.blocks.size, 2);
  assert.equal(await read("/first"), "/first");
});

test("a hedge that the under store refuses is repeated, and does not end the read", async (t) => {
  const { far, files, freeze, read } = await start(t);
  await files.writeFile("/stored", "stored", { writeType: "CACHE_THROUGH" });
  far.readFailure = new RockpoolError("OUT_OF_RANGE", "The file has changed");
  freeze(true);
  const reading = read("/stored");
  await until(() => far.reads.length >= 2);
  freeze(false);
  assert.equal(await reading, "stored");
});
