import assert from "node:assert/strict";
import { test } from "node:test";
import { RockpoolError } from "../common/errors.ts";
import { CALLER, mountFake } from "./mount_fixture.ts";
import { OPEN_MODE } from "./protocol.ts";

const KB = 1024;

/** A mount with the files /d/x and /d/y. */
async function setUp({ isDiskFull = false } = {}) {
  const mount = await mountFake({ isDiskFull });
  const { clients, tree, view } = mount;
  const root = view.nodes.root;
  await clients.use("root", async (files) => {
    await files.createDirectory("/d");
    await files.writeFile("/d/x", "x");
    await files.writeFile("/d/y", Buffer.alloc(1200 * KB, "y"));
  });
  const folder = await view.lookup(root, "d", CALLER);
  const replaceY = () =>
    tree.rename(
      folder,
      { kind: "rename", name: "x", toNode: folder.id, toName: "y", flags: 0 },
      CALLER,
    );
  return { ...mount, root, folder, replaceY };
}

test("a directory moves while one of its open files replaces another", async () => {
  const { cluster, files, tree, root, folder, open, replaceY } = await setUp();
  const handles = [
    await open("y", OPEN_MODE.READ_WRITE, folder),
    await open("x", OPEN_MODE.READ_WRITE, folder),
  ];
  for (const handle of handles) await files.write(handle, 0, Buffer.from("new"));
  const move = { kind: "rename", name: "d", toNode: root.id, toName: "e", flags: 0 } as const;
  await Promise.all([replaceY(), tree.rename(root, move, CALLER)]);
  for (const handle of handles) await files.release(handle);
  assert.deepEqual([...cluster.files.keys()], ["/", "/e", "/e/y"]);
});

test("a replaced file stays readable for who opened it while it was written", async () => {
  const { cluster, files, folder, open, replaceY } = await setUp();
  const writer = await open("y", OPEN_MODE.READ_WRITE, folder);
  const reader = await open("y", OPEN_MODE.READ_ONLY, folder);
  await files.release(writer);
  await replaceY();
  assert.deepEqual([...cluster.files.keys()], ["/", "/d", "/d/y"]);
  const [bytes] = await files.read(reader, 1199 * KB, 4096);
  assert.equal(Buffer.from(bytes ?? []).toString(), "y".repeat(KB));
  await files.release(reader);
});

test("with a full disk, a replaced file stays in sight until the new one has its name", async () => {
  const { cluster, files, folder, open, replaceY, spool } = await setUp({ isDiskFull: true });
  spool.take(4096 * KB);
  const reader = await open("y", OPEN_MODE.READ_ONLY, folder);
  const names = () => [...cluster.files.keys()].sort().join(" ");
  const steps: string[] = [];
  cluster.atPoint = (method, point) => {
    if (method === "Rename" && point === "came") steps.push(names());
    return undefined;
  };
  await replaceY();
  assert.match(steps[1] ?? "", /^\/ \/d \/d\/x \/d\/y\.replaced-\d+$/);
  assert.match(names(), /^\/ \/\.rockpool-mount-\w+ \/d \/d\/y$/);
  const [bytes] = await files.read(reader, 1199 * KB, 4096);
  assert.equal(Buffer.from(bytes ?? []).toString(), "y".repeat(KB));
  await files.release(reader);
  assert.equal(names(), "/ /d /d/y");
});

test("with a full disk, an open file of the longest name is replaced", async () => {
  const { clients, cluster, files, folder, open, spool, tree } = await setUp({ isDiskFull: true });
  const toName = `${"ü".repeat(127)}y`;
  await clients.use("root", (client) => client.rename("/d/y", `/d/${toName}`));
  spool.take(4096 * KB);
  const reader = await open(toName, OPEN_MODE.READ_ONLY, folder);
  const move = { kind: "rename", name: "x", toNode: folder.id, toName, flags: 0 } as const;
  await tree.rename(folder, move, CALLER);
  await files.release(reader);
  assert.deepEqual([...cluster.files.keys()].sort(), ["/", "/d", `/d/${toName}`]);
});

test("with a full disk, a file that is set aside late does not lose its name", async () => {
  const { cluster, files, folder, open, replaceY, spool } = await setUp({ isDiskFull: true });
  spool.take(4096 * KB);
  const reader = await open("y", OPEN_MODE.READ_ONLY, folder);
  cluster.atPoint = (method, point) => {
    if (method !== "Rename" || point === "came") return undefined;
    cluster.atPoint = null;
    throw new RockpoolError("DEADLINE_EXCEEDED", "The under store is late");
  };
  await replaceY();
  await files.release(reader);
  assert.deepEqual([...cluster.files.keys()].sort(), ["/", "/d", "/d/y"]);
});

test("the spool gets back the room of a file whose last writer closes it as it is replaced", async () => {
  const { cluster, files, folder, open, replaceY, spool } = await setUp();
  const writer = await open("y", OPEN_MODE.READ_WRITE, folder);
  await files.write(writer, 0, Buffer.from("new"));
  const releases: Promise<void>[] = [];
  cluster.atPoint = (method, point) => {
    if (method === "Rename" && point === "came") releases.push(files.release(writer));
    return undefined;
  };
  await replaceY();
  await Promise.all(releases);
  spool.take(4096 * KB); // all of it
});

test("the kernel looks again for a log that is renamed as a second writer opens it", async (t) => {
  const { files, tree, view, folder, open } = await setUp();
  const node = await view.lookup(folder, "x", CALLER);
  const writer = await open("x", OPEN_MODE.WRITE_ONLY, folder);
  const opens: Promise<unknown>[] = [];
  const client = await view.ownFiles();
  const rename = client.rename.bind(client);
  t.mock.method(client, "rename", async (...words: Parameters<typeof rename>) => {
    await rename(...words);
    opens.push(files.open(node, OPEN_MODE.WRITE_ONLY, CALLER));
    await Promise.allSettled(opens);
  });
  const move = { kind: "rename", name: "x", toNode: folder.id, toName: "x.1", flags: 0 } as const;
  await tree.rename(folder, move, CALLER);
  await assert.rejects(Promise.all(opens), { code: "ESTALE" }); // ENOENT would end an O_CREAT
  assert.equal(folder.children.get("x.1"), node);
  await files.release(writer);
});

test("a log stays one file for its writers when its directory is renamed during an open", async (t) => {
  const { files, tree, view, root, folder, open } = await setUp();
  const node = await view.lookup(folder, "x", CALLER);
  const writer = await open("x", OPEN_MODE.WRITE_ONLY, folder);
  const client = await view.ownFiles();
  const getStatus = client.getStatus.bind(client);
  const move = { kind: "rename", name: "d", toNode: root.id, toName: "e", flags: 0 } as const;
  const late = t.mock.method(client, "getStatus", async (path: string) => {
    late.mock.restore();
    await tree.rename(root, move, CALLER);
    return getStatus(path);
  });
  await assert.rejects(files.open(node, OPEN_MODE.WRITE_ONLY, CALLER), { code: "ESTALE" });
  assert.equal(folder.children.get("x")?.id, node.id);
  await files.release(writer);
});

test("a file that is removed right after its fsync keeps its attributes", async () => {
  const { files, tree, view } = await mountFake();
  const { root } = view.nodes;
  const { node, handle } = await files.create(root, "temp", { mode: 0o600, flags: 2 }, CALLER);
  await files.write(handle, 0, Buffer.from("bytes"));
  await files.sync(handle);
  await tree.unlink(root, "temp", CALLER);
  assert.equal((await tree.attributes(node, CALLER)).sizeBytes, 5);
  await files.release(handle);
});

test("mknod and truncate by name take turns with the rename of their directory", async () => {
  const { clients, tree, view, root, folder } = await setUp();
  const node = await view.lookup(folder, "y", CALLER);
  const failures: string[] = [];
  // The cluster has the new name at once, and its answer is late.
  const files = await clients.use("root", async (one) => one);
  const rename = files.rename.bind(files);
  let others: Promise<unknown> = Promise.resolve();
  files.rename = async (from, to, options) => {
    await rename(from, to, options);
    if (from !== "/d") return;
    others = Promise.all([
      tree.makeFile(folder, "made", 0o644, CALLER),
      tree.setAttributes(node, { sizeBytes: 2 }, null, CALLER),
    ]).catch((error: unknown) => failures.push(String(error)));
    for (let calls = 0; calls < 10; calls++) await files.exists("/");
  };
  const move = { kind: "rename", name: "d", toNode: root.id, toName: "e", flags: 0 } as const;
  await tree.rename(root, move, CALLER);
  await others;
  assert.deepEqual(failures, []);
  assert.equal((await files.getStatus("/e/made")).isCompleted, true);
  assert.equal((await files.getStatus("/e/y")).lengthBytes, 2);
});
