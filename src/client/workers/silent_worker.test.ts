import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { FakeCluster, type FakeWorker, until } from "../../../test/fake_cluster.ts";
import { RockpoolError } from "../../common/errors.ts";
import { FileSystem } from "../file_system.ts";

/** Longer than any test, so that only hedging ends a wait. */
const NEVER_MS = 3_600_000;

/** A client on the host of the worker `near`, whose link can be frozen. */
async function start(t: TestContext) {
  const cluster = await FakeCluster.start({ masters: 1, workers: ["near", "far"] });
  const [near, far] = cluster.workers as [FakeWorker, FakeWorker];
  const { port } = near;
  const sockets: Socket[] = [];
  const link = { isFrozen: false, heldConnections: 0 };
  const proxy = createServer((socket) => {
    const upstream = connect(port, "127.0.0.1");
    if (link.isFrozen) link.heldConnections++;
    for (const [from, to] of [[socket, upstream] as const, [upstream, socket] as const]) {
      sockets.push(from.on("data", (bytes) => to.write(bytes)).on("error", () => undefined));
      if (link.isFrozen) from.pause();
    }
  }).listen(0, "127.0.0.1");
  await once(proxy, "listening");
  near.port = (proxy.address() as AddressInfo).port; // a TCP server has one
  const files = await FileSystem.connect({
    masters: cluster.masters,
    hostName: "near",
    writeType: "MUST_CACHE",
    patience: { streamStallMs: NEVER_MS, commitMs: NEVER_MS },
  });
  t.after(async () => {
    proxy.close();
    for (const socket of sockets) socket.destroy();
    await files.close();
    await cluster.stop();
  });
  await files.writeFile("/cached", "cached");
  assert.equal(near.blocks.size, 1);
  const freeze = (isFrozen: boolean) => {
    link.isFrozen = isFrozen;
    for (const socket of sockets) socket[isFrozen ? "pause" : "resume"]();
  };
  const read = async (path: string) => String(Buffer.from(await files.readFile(path)));
  return { cluster, near, far, files, link, freeze, read };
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
  const { link, freeze, read } = await start(t);
  freeze(true);
  const reading = read("/cached");
  await until(() => link.heldConnections >= 2); // the first ping has timed out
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
