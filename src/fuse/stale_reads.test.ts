import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { RemoveOptions, StatusOptions } from "../client/options.ts";
import { RockpoolError } from "../common/errors.ts";
import { CALLER, mountFake } from "./mount_fixture.ts";
import { OPEN_MODE } from "./protocol.ts";
import { KEPT_MS, overwritesUnseen, REMEMBERED_COUNT } from "./stale_reads.ts";

const KB = 1024;

/** A mount with the persisted file /f. A comparison finds another version of it. */
async function setUp(t: TestContext) {
  const mount = await mountFake();
  const { cluster, files, tree, view, open } = mount;
  const { root } = view.nodes;
  const putIntoStore = (text: string) => cluster.addUfsFile("/f", Buffer.from(text), 256 * KB);
  putIntoStore("old");
  const store = { askedCount: 0, onAsked: async () => putIntoStore("theirs") };
  const client = await view.ownFiles();
  const getStatus = client.getStatus.bind(client);
  const statuses = t.mock.method(client, "getStatus", async (path: string, how?: StatusOptions) => {
    if (how?.syncIntervalMs === 0 && store.askedCount++ === 0) await store.onAsked();
    return getStatus(path, how);
  });
  const lookUp = () => view.lookup(root, "f", CALLER);
  /** Sends a request as the kernel does: once more after ESTALE. */
  const send = async (request: () => Promise<unknown>) => {
    await lookUp();
    await request().catch(async (error) => {
      if (error.code !== "ESTALE") throw error;
      await lookUp();
      await request();
    });
  };
  const read = async () => files.release(await open("f", OPEN_MODE.READ_ONLY));
  const unlink = () => send(() => tree.unlink(root, "f", CALLER));
  return { ...mount, root, client, store, statuses, putIntoStore, lookUp, send, read, unlink };
}

test("the removal of an outdated version that was read is refused until the new one is", async (t) => {
  const { cluster, store, read, unlink } = await setUp(t);
  await read();
  assert.equal(store.askedCount, 0);
  await assert.rejects(unlink(), { code: "ECANCELED" });
  await assert.rejects(unlink(), { code: "ECANCELED" });
  assert.ok(cluster.files.has("/f"));
  await read();
  await unlink();
  assert.ok(!cluster.files.has("/f"));
});

test("a file that was read is removed with a condition, which the masters may refuse", async (t) => {
  const { cluster, client, store, read, unlink } = await setUp(t);
  store.onAsked = async () => {};
  const remove = client.delete.bind(client);
  t.mock.method(client, "delete", async (path: string, how?: RemoveOptions) => {
    if (how?.ifUnchanged === undefined) return remove(path, how);
    throw new RockpoolError("FAILED_PRECONDITION", `${path} is being written by others`);
  });
  await read();
  await assert.rejects(unlink(), { code: "EBUSY" });
  assert.ok(cluster.files.has("/f"));
});

test("the new version goes by its name after a while", async (t) => {
  const { read, unlink } = await setUp(t);
  await read();
  await assert.rejects(unlink(), { code: "ECANCELED" });
  const laterMs = performance.now() + KEPT_MS;
  t.mock.method(performance, "now", () => laterMs);
  await unlink();
});

test("of two programs that have read the old version, both are refused", async (t) => {
  const { view, store, putIntoStore, lookUp, read } = await setUp(t);
  await read();
  const node = await lookUp();
  let second: Promise<void> = Promise.resolve();
  store.onAsked = async () => {
    putIntoStore("theirs");
    second = assert.rejects(view.staleReads.check(node, CALLER), { code: "ECANCELED" });
  };
  await assert.rejects(view.staleReads.check(node, CALLER), { code: "ESTALE" });
  await second;
});

test("a rename over it is refused, also after the kernel has forgotten the file", async (t) => {
  const { client, tree, view, root, lookUp, send, read } = await setUp(t);
  await read();
  view.nodes.detach(await lookUp());
  await client.writeFile("/new", "mine");
  const move = { kind: "rename", name: "new", toNode: root.id, toName: "f", flags: 0 } as const;
  const replace = () => send(() => tree.rename(root, move, CALLER));
  await assert.rejects(replace(), { code: "ECANCELED" });
  await read();
  await replace();
});

test("the removal of a file that was not read asks for no status", async (t) => {
  const { tree, root, statuses, lookUp } = await setUp(t);
  await lookUp();
  statuses.mock.resetCalls();
  await tree.unlink(root, "f", CALLER);
  assert.equal(statuses.mock.callCount(), 0);
});

test("a version that the namespace has shown is removed", async (t) => {
  const { putIntoStore, read, unlink } = await setUp(t);
  await read();
  putIntoStore("shown");
  await unlink();
});

test("a version that a client writes during the comparison is removed", async (t) => {
  const { cluster, client, store, read, unlink } = await setUp(t);
  await read();
  store.onAsked = async () => {
    await client.delete("/f");
    cluster.ufs.clear();
    await client.writeFile("/f", "client's", { writeType: "CACHE_THROUGH" });
  };
  await unlink();
});

test("only the versions that were read last are remembered", async (t) => {
  const { view, store, read, unlink } = await setUp(t);
  await read();
  for (let id = 1; id < 2 * REMEMBERED_COUNT; id++) view.staleReads.note(BigInt(-id));
  await unlink();
  assert.equal(store.askedCount, 0);
});

test("an open that appends, or can read first, overwrites nothing unseen", () => {
  const { READ_ONLY, WRITE_ONLY, READ_WRITE, APPEND, TRUNCATE } = OPEN_MODE;
  for (const flags of [READ_ONLY, READ_WRITE, WRITE_ONLY | APPEND])
    assert.equal(overwritesUnseen(flags), false);
  for (const flags of [WRITE_ONLY, READ_WRITE | TRUNCATE, WRITE_ONLY | APPEND | TRUNCATE])
    assert.equal(overwritesUnseen(flags), true);
});
