import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setImmediate } from "node:timers/promises";
import type { FakeCluster } from "../../test/fake_cluster.ts";
import type { FileSystem } from "../client/file_system.ts";
import { lineageXattr } from "./lineage.ts";
import { CALLER, mountFake } from "./mount_fixture.ts";
import { OPEN_FLAG, OPEN_MODE } from "./protocol.ts";
import { VersionReader } from "./version_reader.ts";

const KB = 1024;

/** Makes all files look like versions of one file that mounts have written. */
function keepLineage(t: TestContext, client: FileSystem): void {
  const getStatus = client.getStatus.bind(client);
  t.mock.method(client, "getStatus", async (path: string) => ({
    ...(await getStatus(path)),
    xattr: lineageXattr("the same for all"),
  }));
}

test("open() makes a file anew whose writer has ended, and leaves that of a living one", async () => {
  const { cluster, clients, files, unfinished, open } = await mountFake();
  cluster.replace("/f", 256 * KB); // incomplete
  const anew = () => open("f", OPEN_MODE.WRITE_ONLY | OPEN_MODE.TRUNCATE);
  await assert.rejects(anew(), { code: "EBUSY" });
  cluster.abandoned.add("/f");
  await assert.rejects(open("f", OPEN_MODE.WRITE_ONLY), { code: "EBUSY" });
  const handle = await anew();
  assert.equal(unfinished.size, 1);
  await files.write(handle, 0, Buffer.from("new"));
  await files.release(handle);
  const bytes = await clients.use("root", (client) => client.readFile("/f"));
  assert.equal(Buffer.from(bytes).toString(), "new");
  assert.equal(unfinished.size, 0);
});

test("a program keeps what it knows of a file when another one finds that others have replaced it", async () => {
  const { cluster, clients, files, view, open } = await mountFake();
  const write = (text: string) =>
    clients.use("root", async (client) => {
      cluster.files.delete("/f");
      await client.writeFile("/f", text.repeat(1200 * KB));
    });
  await write("a");
  const handle = await open("f", OPEN_MODE.READ_ONLY);
  const node = await view.lookup(view.nodes.root, "f", CALLER);
  await write("bc");
  await assert.rejects(files.open(node, OPEN_MODE.READ_ONLY, CALLER), { code: "ESTALE" });
  assert.equal((await view.statusOf(node, CALLER)).lengthBytes, 1200 * KB);
  const now = await open("f", OPEN_MODE.READ_ONLY); // the kernel has looked the name up again
  const [bytes] = await files.read(now, 0, 2);
  assert.equal(Buffer.from(bytes ?? []).toString(), "bc");
  for (const one of [handle, now]) await files.release(one);
});

test("a file that is fetched before it is replaced can be opened again by who has it open", async () => {
  const { cluster, files, view, open } = await mountFake();
  cluster.addUfsFile("/f", Buffer.alloc(1200 * KB, "old"), 256 * KB);
  const handle = await open("f", OPEN_MODE.READ_ONLY);
  const node = await view.lookup(view.nodes.root, "f", CALLER);
  await files.fetch(node, CALLER);
  view.nodes.detach(node);
  cluster.files.delete("/f");
  cluster.ufs.clear();
  node.cachedVersion = ""; // the kernel has dropped its pages
  const [again] = await files.open(node, OPEN_MODE.READ_ONLY, CALLER); // by /proc/self/fd
  const [bytes] = await files.read(again, 1199 * KB, 4096);
  assert.equal(bytes?.length, KB);
  for (const one of [handle, again]) await files.release(one);
});

test("a reader that comes too late for a version leaves the name to a program that has emptied the file", async (t) => {
  const { cluster, clients, files, view, open } = await mountFake();
  const { files: client, release } = await clients.hold("root");
  t.after(release);
  keepLineage(t, client);
  await client.writeFile("/f", "old");
  const node = await view.lookup(view.nodes.root, "f", CALLER);
  let writer = 0;
  t.mock.method(VersionReader.prototype, "prefetch", async () => {
    writer = await open("f", OPEN_MODE.WRITE_ONLY | OPEN_MODE.TRUNCATE);
    cluster.files.delete("/f");
    await client.writeFile("/f", "theirs");
    throw new Error("The old version is gone");
  });
  const [reader] = await files.open(node, OPEN_MODE.READ_ONLY, CALLER);
  await files.write(writer, 0, Buffer.from("mine"));
  for (const one of [writer, reader]) await files.release(one);
  assert.equal(Buffer.from(await client.readFile("/f")).toString(), "mine");
});

test("the kernel drops its pages at the next open after a write that the spool has refused", async () => {
  const { clients, files, view, open } = await mountFake();
  await clients.use("root", (client) => client.writeFile("/f", "old"));
  const node = await view.lookup(view.nodes.root, "f", CALLER);
  const keepsPages = async () => {
    const [reader, flags] = await files.open(node, OPEN_MODE.READ_ONLY, CALLER);
    await files.release(reader);
    return (flags & OPEN_FLAG.KEEP_CACHE) !== 0;
  };
  const writer = await open("f", OPEN_MODE.WRITE_ONLY);
  await assert.rejects(files.write(writer, 1, Buffer.alloc(5000 * KB)), { code: "ENOSPC" });
  await files.release(writer);
  assert.deepEqual([await keepsPages(), await keepsPages()], [false, true]);
});

test("bytes are appended at the end while another program empties the file", async () => {
  const { clients, files, open } = await mountFake();
  await clients.use("root", (client) => client.writeFile("/log", "old "));
  const writer = await open("log", OPEN_MODE.WRITE_ONLY | OPEN_MODE.APPEND);
  const append = (offsetBytes: number, text: string) =>
    files.write(writer, offsetBytes, Buffer.from(text), { isAppended: true });
  const emptier = await open("log", OPEN_MODE.WRITE_ONLY | OPEN_MODE.TRUNCATE);
  const text = async () => Buffer.concat(await files.read(writer, 0, 100)).toString();
  await append(4, "a long line"); // before the kernel has the answer to that open
  assert.equal(await text(), "a long line");
  await append(0, "first "); // after it has taken the length for 0
  assert.equal(await text(), "first ");
  await append(6, "second");
  assert.equal(await text(), "first second");
  for (const one of [emptier, writer]) await files.release(one);
});

test("bytes that were appended while the file was emptied are not mixed with a later program's", async () => {
  const { clients, files, view, open } = await mountFake();
  await clients.use("root", (client) => client.writeFile("/log", "old "));
  (await view.lookup(view.nodes.root, "log", CALLER)).lookups += 1; // the kernel keeps its length
  const early = await open("log", OPEN_MODE.WRITE_ONLY | OPEN_MODE.APPEND);
  const emptier = await open("log", OPEN_MODE.WRITE_ONLY | OPEN_MODE.TRUNCATE);
  await files.write(early, 4, Buffer.from("a long line"), { isAppended: true });
  for (const one of [emptier, early]) await files.release(one);
  const late = await open("log", OPEN_MODE.WRITE_ONLY | OPEN_MODE.APPEND);
  await files.write(late, 0, Buffer.from("short"), { isAppended: true });
  await files.release(late);
  const stored = await clients.use("root", (client) => client.readFile("/log"));
  assert.equal(Buffer.from(stored).toString(), "short");
});

test("a program that has emptied a file writes its front with RWF_NOAPPEND, and the rest stays", async () => {
  const { clients, files, open } = await mountFake();
  await clients.use("root", (client) => client.writeFile("/f", "old"));
  const writer = await open("f", OPEN_MODE.WRITE_ONLY | OPEN_MODE.APPEND | OPEN_MODE.TRUNCATE);
  // The kernel names the flags of the descriptor, whatever the call has asked for.
  for (const text of ["---- body", "head"])
    await files.write(writer, 0, Buffer.from(text), { isAppended: true });
  assert.equal(Buffer.concat(await files.read(writer, 0, 100)).toString(), "head body");
  await files.release(writer);
});

test("close waits for the pages of a mapping, by whichever descriptor they came", async () => {
  const { clients, files, open } = await mountFake();
  await clients.use("root", (client) => client.writeFile("/f", "old"));
  const mapper = await open("f", OPEN_MODE.READ_WRITE);
  const other = await open("f", OPEN_MODE.READ_WRITE);
  await files.write(other, 0, Buffer.from("new"), { isMapped: true });
  await files.flush(mapper, CALLER);
  const stored = await clients.use("root", (client) => client.readFile("/f"));
  assert.equal(Buffer.from(stored).toString(), "new");
  for (const one of [mapper, other]) await files.release(one);
});

test("each close of a program that may have mapped a file reports refused pages", async () => {
  const { clients, files, open } = await mountFake();
  await clients.use("root", (client) => client.writeFile("/f", "old"));
  const mapper = await open("f", OPEN_MODE.READ_WRITE);
  const other = await open("f", OPEN_MODE.READ_WRITE);
  const appender = await open("f", OPEN_MODE.WRITE_ONLY);
  await clients.use("root", async (client) => {
    await client.writeFile("/theirs", "theirs");
    await client.rename("/theirs", "/f", { isOverwrite: true });
  });
  await assert.rejects(files.write(other, 0, Buffer.from("new"), { isMapped: true }));
  for (const one of [other, mapper, mapper])
    await assert.rejects(files.flush(one, CALLER), { code: "ESTALE" });
  await files.flush(appender, CALLER);
  for (const one of [mapper, other, appender]) await files.release(one);
});

test("the kernel looks again for each of two programs that open a removed name at once", async () => {
  const { clients, files, view } = await mountFake();
  await clients.use("root", (client) => client.writeFile("/log", "old"));
  const node = await view.lookup(view.nodes.root, "log", CALLER);
  await clients.use("root", (client) => client.delete("/log"));
  const open = () => files.open(node, OPEN_MODE.WRITE_ONLY, CALLER);
  await Promise.all([open(), open()].map((one) => assert.rejects(one, { code: "ESTALE" })));
});

/** Has the worker lose a full block while the next one is begun. */
function loseBlock(cluster: FakeCluster): void {
  const { blocks } = cluster.worker("w1");
  const old = new Set(blocks.keys());
  cluster.atPoint = (method) => {
    const id = [...blocks.keys()].find((one) => !old.has(one));
    if (method !== "GetNewBlockIdForFile" || id === undefined) return undefined;
    blocks.delete(id);
    cluster.atPoint = () => undefined;
    return undefined;
  };
}

test("a sync fails when a worker has lost a block of a new version", async () => {
  const { cluster, clients, files, open } = await mountFake();
  await clients.use("root", (client) => client.writeFile("/log", "old"));
  const writer = await open("log", OPEN_MODE.READ_WRITE);
  loseBlock(cluster);
  await files.write(writer, 1, Buffer.alloc(1200 * KB));
  await assert.rejects(files.sync(writer), { code: "EIO" });
  assert.equal(cluster.files.get("/log")?.lengthBytes, 3);
  await files.sync(writer); // the spool still has the bytes
  assert.equal(cluster.files.get("/log")?.lengthBytes, 1 + 1200 * KB);
  await files.release(writer);
});

test("a file that was emptied and closed keeps what another host writes after that close", async (t) => {
  const { clients, files, lost, open } = await mountFake({ mayLose: true });
  const { files: client, release } = await clients.hold("root");
  t.after(release);
  keepLineage(t, client);
  const closeBeforeTheirs = async (closeCount: number) => {
    await client.writeFile("/f", "old");
    const writer = await open("f", OPEN_MODE.WRITE_ONLY | OPEN_MODE.TRUNCATE);
    await files.flush(writer, CALLER);
    await client.writeFile("/theirs", "theirs");
    await client.rename("/theirs", "/f", { isOverwrite: true });
    if (closeCount === 2) await files.flush(writer, CALLER);
    await files.release(writer);
    const text = Buffer.from(await client.readFile("/f")).toString();
    await client.delete("/f");
    return text;
  };
  assert.equal(await closeBeforeTheirs(1), "theirs");
  assert.equal(lost.length, 1);
  assert.equal(await closeBeforeTheirs(2), "", "the last to close it wins");
});

test("a file whose close has failed keeps what another host writes after that close", async (t) => {
  const { cluster, clients, files, lost, open } = await mountFake({ mayLose: true });
  const { files: client, release } = await clients.hold("root");
  t.after(release);
  keepLineage(t, client);
  await client.writeFile("/f", "old");
  const writer = await open("f", OPEN_MODE.WRITE_ONLY | OPEN_MODE.TRUNCATE);
  loseBlock(cluster);
  await files.write(writer, 1, Buffer.alloc(1200 * KB)); // into the spool, so it could be sent again
  await assert.rejects(files.flush(writer, CALLER), { code: "EIO" });
  await client.writeFile("/theirs", "theirs");
  await client.rename("/theirs", "/f", { isOverwrite: true });
  await files.release(writer);
  assert.equal(cluster.files.get("/f")?.lengthBytes, "theirs".length);
  assert.deepEqual(lost, ["/f"]);
});

for (const areClosed of [true, false])
  test(`a stop commits a file without a release only if it is closed: ${areClosed}`, async () => {
    const { clients, files, lost, unfinished, open } = await mountFake({ mayLose: true });
    await clients.use("root", (client) => client.writeFile("/f", "old"));
    await files.flush(await open("f", OPEN_MODE.WRITE_ONLY | OPEN_MODE.TRUNCATE), CALLER);
    await files.close({ areClosed });
    const stored = await clients.use("root", (client) => client.readFile("/f"));
    assert.equal(Buffer.from(stored).toString(), areClosed ? "" : "old");
    assert.deepEqual([lost, unfinished.size], [areClosed ? [] : ["/f"], 0]);
  });

test("a stop finishes the commits that a sync and a release have begun", async () => {
  const { cluster, clients, files, open } = await mountFake();
  const anew = async (name: string) => {
    await clients.use("root", (client) => client.writeFile(`/${name}`, "old"));
    const writer = await open(name, OPEN_MODE.WRITE_ONLY | OPEN_MODE.TRUNCATE);
    await files.write(writer, 0, Buffer.from("whole"));
    return writer;
  };
  const [synced, released] = [await anew("a"), await anew("b")];
  const asked = [files.sync(synced), files.release(released)];
  await files.close({ areClosed: false });
  for (const path of ["/a", "/b"]) assert.equal(cluster.files.get(path)?.lengthBytes, 5);
  await Promise.all(asked);
});

test("a stop does not empty a file for an open that waits for an earlier commit", async () => {
  const { cluster, clients, files, view, open } = await mountFake({ mayLose: true });
  await clients.use("root", (client) => client.writeFile("/f", "old"));
  const first = await open("f", OPEN_MODE.WRITE_ONLY | OPEN_MODE.TRUNCATE);
  await files.write(first, 0, Buffer.from("whole"));
  const { draft } = await view.lookup(view.nodes.root, "f", CALLER);
  const pending: Promise<unknown>[] = [];
  cluster.atPoint = async (method) => {
    if (method !== "CompleteFile") return;
    cluster.atPoint = null;
    pending.push(open("f", OPEN_MODE.WRITE_ONLY | OPEN_MODE.TRUNCATE));
    while (draft?.writerCount !== 2) await setImmediate();
    pending.push(files.close({ areClosed: false }));
  };
  await files.release(first);
  await Promise.all(pending);
  assert.equal(cluster.files.get("/f")?.lengthBytes, "whole".length);
});

test("a program that has made a lock file reads what others have written beside it", async () => {
  const { cluster, clients, files, view, open } = await mountFake();
  const write = (text: string) => clients.use("root", (client) => client.writeFile("/f", text));
  await write("old");
  await files.release(await open("f", OPEN_MODE.READ_ONLY));
  const { root } = view.nodes;
  const node = await view.lookup(root, "f", CALLER);
  cluster.files.delete("/f");
  await write("new");
  const flags = OPEN_MODE.WRITE_ONLY | OPEN_MODE.EXCLUSIVE;
  const lock = await files.create(root, "f.lock", { mode: 0o644, flags }, CALLER);
  await assert.rejects(files.open(node, OPEN_MODE.READ_ONLY, CALLER), { code: "ESTALE" });
  const handle = await open("f", OPEN_MODE.READ_ONLY); // the kernel has looked the name up again
  assert.equal(Buffer.concat(await files.read(handle, 0, 3)).toString(), "new");
  for (const one of [handle, lock.handle]) await files.release(one);
});
