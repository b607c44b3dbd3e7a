/** Tests for what has changed between a backup and its restore. */
import assert from "node:assert/strict";
import { existsSync, mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { RockpoolError } from "../../base/common/errors.ts";
import type { TtlAction } from "../../base/common/file_facts.ts";
import { LocalUnderFileSystem } from "../../ufs/local/local_ufs.ts";
import type { MountedUfs } from "../../ufs/ufs_uri.ts";
import type { UnderFileSystem } from "../../ufs/under_file_system.ts";
import type { MasterState } from "../commands/state_machine.ts";
import {
  append,
  COMPLETE,
  createMaster,
  ended,
  list,
  newFolder,
  REMOVE,
  rejects,
  root,
} from "../leader/ufs_fixture.ts";
import {
  at,
  CREATE_DIRECTORY,
  CREATE_FILE,
  createMasterFixture,
  FakeWorld,
  LIST,
  NO_CHANGE,
  STATUS,
  until,
} from "../namespace/master_fixture.ts";
import { backupOf, MemoryFile } from "./backup_fixture.ts";
import { Restorer } from "./restorer.ts";

const AWAY = new RockpoolError("UNAVAILABLE", "The store is away");
const isOfStore = (text: string) => /^(status|list)/.test(text);

/**
 * Makes a backup of a cluster.
 * @returns creates a new cluster with the same under store that begins with it, some time later
 */
async function backUp({
  state,
  ufs,
  root: rootUfsUri,
}: {
  state: MasterState;
  ufs: UnderFileSystem;
  root: string;
}) {
  const file = new MemoryFile();
  await backupOf(state, file);
  return async (afterMs: number, openUfs: MountedUfs = () => ufs) => {
    const world = new FakeWorld();
    world.pass(afterMs);
    const cluster = createMasterFixture({ ufs, openUfs, rootUfsUri, world, awaitsRestore: true });
    const restorer = new Restorer({ ...cluster, onRestored: cluster.restored });
    return { ...cluster, ...(await restorer.restore(file)) };
  };
}

test("times to live of a backup remove nothing until the cluster is resumed", async () => {
  const before = createMaster();
  const write = async (name: string, ttlMs: number, ttlAction: TtlAction, isPersisted = true) => {
    await before.fileSystem.createFile(root, at(`/${name}`), { ...CREATE_FILE, ttlMs, ttlAction });
    if (isPersisted) before.put(name);
    const ufsLengthBytes = isPersisted ? 1 : null;
    await before.fileSystem.completeFile(root, at(`/${name}`), { ...COMPLETE, ufsLengthBytes });
  };
  await write("kept", 1000, "DELETE");
  await write("cached", 1000, "DELETE_ALLUXIO", false);
  await write("freed", 1000, "FREE");
  await write("later", 60_000, "DELETE");
  const isThere = (name: string) => existsSync(join(before.root, name));

  const cluster = await (await backUp(before))(5000);
  cluster.world.pass(1000);
  await until(() => cluster.events.some(({ kind }) => kind === "ttlExpired"));
  const options = { loadMetadata: "never" } as const;
  assert.deepEqual(await list(cluster, "/", options), ["/cached", "/freed", "/kept", "/later"]);
  assert.ok(isThere("kept"));

  // New ones count.
  const { fileSystem, suspension, world, events } = cluster;
  await fileSystem.createDirectory(root, at("/new"), {
    ...CREATE_DIRECTORY,
    ttlMs: 1,
    ttlAction: "DELETE",
  });
  world.pass(60_000);
  const passUntil = (holds: () => boolean) =>
    until(() => {
      world.pass(1000);
      return holds();
    });
  await passUntil(() =>
    events.some((event) => event.kind === "ttlExpired" && event.path === "/new"),
  );
  assert.deepEqual(await list(cluster, "/", options), ["/cached", "/freed", "/kept", "/later"]);
  assert.deepEqual(suspension.held, { mountPaths: [], expiredPath: "/later" });

  await fileSystem.setAttribute(root, at("/kept"), { ...NO_CHANGE, ttlMs: -1 });
  assert.deepEqual([await suspension.resume(), await suspension.resume()], [true, false]);
  await passUntil(() => !isThere("later"));
  assert.ok(isThere("kept"));
  assert.equal(suspension.held.expiredPath, null);
});

test("mounts of a backup take no changes until the cluster is resumed", async () => {
  const [folder, other] = [newFolder(), newFolder()];
  const openUfs: MountedUfs = (uri) => new LocalUnderFileSystem(uri);
  const [rootUfsUri, ufs] = [newFolder(), new LocalUnderFileSystem("/")];
  const before = createMasterFixture({ ufs, openUfs, rootUfsUri });
  const options = { isReadOnly: false, isShared: false, properties: new Map(), isRemount: false };
  writeFileSync(join(folder, "f"), "x");
  await before.fileSystem.mount(root, at("/m"), { ...options, ufsUri: folder });
  const restore = await backUp({ ...before, ufs, root: rootUfsUri });
  const cluster = await restore(0, openUfs);
  const { fileSystem, suspension } = cluster;
  assert.deepEqual(await list(cluster, "/m"), ["/m/f"]);
  await rejects(fileSystem.remove(root, at("/m/f"), REMOVE), "PERMISSION_DENIED", /from a backup/);
  await fileSystem.mount(root, at("/new"), { ...options, ufsUri: other });
  for (const path of ["/d", "/new/d"])
    await fileSystem.createDirectory(root, at(path), CREATE_DIRECTORY);
  assert.deepEqual(suspension.held.mountPaths, ["/m"]);
  await suspension.resume();
  await fileSystem.remove(root, at("/m/f"), REMOVE);
  assert.equal(existsSync(join(folder, "f")), false);
});

test("restored directories are compared with their under store when they are next used", async () => {
  const before = createMaster();
  const { put, ufs } = before;
  for (const name of ["changed", "gone", "old"]) put(`table/${name}`);
  assert.equal((await list(before, "/", { isRecursive: true })).length, 4);
  const restore = await backUp(before);
  rmSync(join(before.root, "table/gone"));
  put("table/changed", "longer");
  put("table/new");

  const cluster = await restore(0);
  const creation = cluster.fileSystem.createFile(root, at("/table/new"), CREATE_FILE);
  await rejects(creation, "ALREADY_EXISTS");
  const current = ["/table/changed", "/table/new", "/table/old"];
  assert.deepEqual(await list(cluster, "/table"), current);
  const { lengthBytes } = await cluster.fileSystem.getStatus(root, at("/table/changed"), {
    loadMetadata: "never",
    accessBits: 0,
  });
  assert.equal(lengthBytes, 6);
  ufs.calls.length = 0;
  assert.deepEqual(await list(cluster, "/table"), current);
  assert.deepEqual(ufs.calls, []);
});

for (const isPersistedFirst of [false, true])
  test(`files that came to the store after the backup are found in directories that were only in the cache${isPersistedFirst ? ", also after a new file was persisted there" : ""}`, async () => {
    const before = createMaster();
    await list(before, "/");
    await before.fileSystem.createDirectory(root, at("/in/deep"), CREATE_DIRECTORY);
    const restore = await backUp(before);
    before.put("in/deep/later");
    before.put("in/later");

    const cluster = await restore(0);
    const { fileSystem } = cluster;
    if (isPersistedFirst) {
      await fileSystem.createFile(root, at("/in/new"), CREATE_FILE);
      before.put("in/new");
      await fileSystem.completeFile(root, at("/in/new"), { ...COMPLETE, ufsLengthBytes: 1 });
    }
    const known = await fileSystem.getStatus(root, at("/in/later"), {
      ...{ loadMetadata: "once", accessBits: 0 },
    });
    assert.equal(known.lengthBytes, 1);
    await rejects(fileSystem.createFile(root, at("/in/deep/later"), CREATE_FILE), "ALREADY_EXISTS");
    const more = isPersistedFirst ? ["/in/new"] : [];
    assert.deepEqual(await list(cluster, "/in"), ["/in/deep", "/in/later", ...more]);
    assert.deepEqual(await list(cluster, "/in/deep"), ["/in/deep/later"]);
  });

test("files of the store are found in a directory that was only cached while its parent is busy", async () => {
  const before = createMaster();
  before.put("d/f");
  await list(before, "/d");
  await before.fileSystem.createDirectory(root, at("/d/in"), CREATE_DIRECTORY);
  const restore = await backUp(before);
  before.put("d/in/later");

  const cluster = await restore(0);
  let count = 0;
  before.ufs.before = async (call) => {
    if (call.endsWith("/d/in"))
      await cluster.fileSystem.createFile(root, at(`/d/a${count++}`), CREATE_FILE);
  };
  assert.ok(await cluster.fileSystem.exists(root, at("/d/in/later"), STATUS));
});

test("files that were being written when a backup was made do not hide whole ones in the store", async () => {
  const before = createMaster();
  const { fileSystem } = before;
  for (const name of ["through", "lost"])
    await fileSystem.createFile(root, at(`/d/${name}`), CREATE_FILE);
  const restore = await backUp(before);
  before.put("d/through");
  await fileSystem.completeFile(root, at("/d/through"), { ...COMPLETE, ufsLengthBytes: 1 });
  const cluster = await restore(0);
  assert.deepEqual(await list(cluster, "/d"), ["/d/through"]);
  const options = { loadMetadata: "never", accessBits: 0 } as const;
  const { isCompleted } = await cluster.fileSystem.getStatus(root, at("/d/through"), options);
  assert.ok(isCompleted);
});

test("logs that were ahead of the store in a backup follow the store if it has changed", async () => {
  const before = createMaster();
  const status = ({ fileSystem }: Pick<typeof before, "fileSystem">, name: string) =>
    fileSystem.getStatus(root, at(`/d/${name}`), STATUS);
  const names = ["continued", "listed", "rotated", "unchanged"];
  for (const name of names) before.put(`d/${name}`);
  for (const name of names) await append(before, (await status(before, name)).id);
  const { id } = await status(before, "continued");
  const restore = await backUp(before);
  for (const name of ["continued", "listed"]) before.put(`d/${name}`, "later");
  rmSync(join(before.root, "d/rotated"));

  const cluster = await restore(0);
  await rejects(append(cluster, id), "NOT_FOUND");
  await append(cluster, (await status(cluster, "continued")).id);
  before.put("d/continued", "no sync drops an edit of the new cluster");
  assert.deepEqual(await list(cluster, "/d"), ["/d/continued", "/d/listed", "/d/unchanged"]);
  for (const [name, lengthBytes] of Object.entries({ continued: 6, listed: 5, unchanged: 2 }))
    assert.equal((await status(cluster, name)).lengthBytes, lengthBytes, name);
});

test("a directory that is only in the cache needs no store after a restore", async () => {
  const before = createMaster();
  const { ufs } = before;
  await before.fileSystem.createFile(root, at("/cache/old"), CREATE_FILE);
  await before.fileSystem.completeFile(root, at("/cache/old"), COMPLETE);
  const restore = await backUp(before);

  const lost = await restore(0);
  ufs.before = () => {
    throw new RockpoolError("PERMISSION_DENIED", "The key has ended");
  };
  await lost.fileSystem.createFile(root, at("/cache/refused"), CREATE_FILE);
  ufs.before = () => {
    throw AWAY;
  };
  await ended(lost.world, lost.fileSystem.createFile(root, at("/cache/new"), CREATE_FILE));
  assert.deepEqual(await list(lost, "/cache"), ["/cache/new", "/cache/old", "/cache/refused"]);

  ufs.before = () => {};
  const cluster = await restore(0);
  ufs.calls.length = 0;
  assert.deepEqual(await list(cluster, "/cache"), ["/cache/old"]);
  await cluster.fileSystem.createFile(root, at("/cache/new"), CREATE_FILE);
  assert.deepEqual(await list(cluster, "/cache"), ["/cache/new", "/cache/old"]);
  assert.equal(ufs.calls.filter(isOfStore).length, 1, "asked once");
});

test("listings show what the backup knew only while the store is away, and ask it rarely", async () => {
  const before = createMaster();
  const { put, ufs } = before;
  for (const path of ["a/old", "b/old", "c/old"]) put(path);
  await list(before, "/", { isRecursive: true });
  const restore = await backUp(before);
  put("a/new");
  const cluster = await restore(0);
  const { world, events } = cluster;

  // One failure.
  ufs.before = (text) => {
    ufs.before = () => {};
    if (isOfStore(text)) throw AWAY;
  };
  assert.deepEqual(await list(cluster, "/a"), ["/a/new", "/a/old"]);
  ufs.before = () => {
    throw new RockpoolError("PERMISSION_DENIED", "The key has ended");
  };
  await rejects(list(cluster, "/b"), "PERMISSION_DENIED");
  assert.ok(!events.some(({ kind }) => kind === "syncFailed"));

  put("b/new");
  ufs.before = () => {
    throw AWAY;
  };
  await rejects(list(cluster, "/b", { loadMetadata: "always" }), "UNAVAILABLE", /away/);
  assert.deepEqual(await ended(world, list(cluster, "/b")), ["/b/old"]);
  assert.equal(events.at(-1)?.kind, "syncFailed");
  ufs.calls.length = 0;
  assert.deepEqual(await list(cluster, "/b"), ["/b/old"]);
  assert.deepEqual(await list(cluster, "/c"), ["/c/old"]);
  assert.deepEqual(ufs.calls, []);
  world.pass(30_000);
  assert.deepEqual(await list(cluster, "/c"), ["/c/old"], "asked again, without a pause");
  assert.notDeepEqual(ufs.calls, []);
  ufs.before = () => {};
  world.pass(30_000);
  assert.deepEqual(await list(cluster, "/b"), ["/b/new", "/b/old"]);
});

test("a recursive listing has all the rest before it fails because a store refuses a directory", async () => {
  const before = createMaster();
  for (const path of ["a/old", "b/old", "c/old"]) before.put(path);
  await list(before, "/", { isRecursive: true });
  const { fileSystem } = await (await backUp(before))(0);
  before.put("c/new");
  before.ufs.before = (text) => {
    if (text.endsWith("/b")) throw new RockpoolError("PERMISSION_DENIED", "The key has ended");
  };
  const paths: string[] = [];
  const listing = async () => {
    const options = { ...LIST, isRecursive: true };
    for await (const batch of fileSystem.listStatus(root, at("/"), options))
      paths.push(...batch.map(({ path }) => path));
  };
  await rejects(listing(), "PERMISSION_DENIED", /key has ended/);
  assert.deepEqual(paths, ["/a", "/a/old", "/b", "/b/old", "/c", "/c/new", "/c/old"]);
});

test("a recursive listing soon gives up a mount whose store refuses everything", async () => {
  const before = createMaster();
  for (let at = 0; at < 100; at++) before.put(`${at}/old`);
  await list(before, "/", { isRecursive: true });
  const { fileSystem } = await (await backUp(before))(0);
  let asked = 0;
  before.ufs.before = (text) => {
    if (/\/\d+$/.test(text) && text.startsWith("list")) {
      asked += 1;
      throw new RockpoolError("PERMISSION_DENIED", "The key has ended");
    }
  };
  await rejects(list({ fileSystem }, "/", { isRecursive: true }), "PERMISSION_DENIED");
  assert.ok(asked < 50, String(asked));
});

test("a mount whose store is gone for good stops no listing of the whole tree after a restore", async () => {
  const before = createMaster();
  const other = newFolder();
  writeFileSync(join(other, "known"), "x");
  await before.fileSystem.mount(root, at("/gone"), {
    ...{ ufsUri: other, isReadOnly: false, isShared: false, isRemount: false },
    properties: new Map(),
  });
  before.put("z/known");
  await list(before, "/", { isRecursive: true });
  const restore = await backUp(before);
  before.put("z/new");
  const openUfs = (ufsUri: string) => {
    if (ufsUri === other) throw new RockpoolError("INVALID_ARGUMENT", "Only Alluxio knows it");
    return before.ufs;
  };
  const cluster = await restore(0, openUfs);
  const paths = await list(cluster, "/", { isRecursive: true });
  assert.deepEqual(paths.sort(), ["/gone", "/gone/known", "/z", "/z/known", "/z/new"]);
  const mounts = await cluster.fileSystem.mountPoints(root);
  assert.deepEqual(
    mounts.map(({ path }) => path),
    ["/", "/gone"],
  );
});

test("restored files stay while the disk of their store is not mounted", async () => {
  const before = createMaster();
  before.put("d/f");
  const all = await list(before, "/", { isRecursive: true });
  const restore = await backUp(before);
  renameSync(before.root, `${before.root}.disk`);
  mkdirSync(before.root);
  before.ufs.mountPoint = "/";
  const cluster = await restore(0);
  assert.deepEqual(await list(cluster, "/", { isRecursive: true }), all);
  assert.match(JSON.stringify(cluster.events.at(-1)), /the disk of .* is not there/);
});
