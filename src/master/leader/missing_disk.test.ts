import assert from "node:assert/strict";
import { existsSync, mkdirSync, readdirSync, renameSync, rmdirSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { KnownDisks } from "../../ufs/local/known_disks.ts";
import { LocalUnderFileSystem } from "../../ufs/local/local_ufs.ts";
import { NO_DISK } from "../../ufs/missing_disk.ts";
import {
  at,
  CREATE_FILE,
  createMasterFixture,
  STATUS,
  until,
} from "../namespace/master_fixture.ts";
import { SILENCE_MAX_MS } from "./circuit_breaker.ts";
import { createMaster, list, newFolder, root, writeAsync } from "./ufs_fixture.ts";

test("the rename of a file that replaces another one waits for the disk that has that one", async () => {
  const master = createMaster();
  const away = `${master.root}-away`;
  master.put("old");
  await list(master, "/");
  await writeAsync(master, "/old", [1], true);
  master.ufs.before = (call) => {
    if (master.ufs.mountPoint !== null || !call.endsWith("/old")) return;
    renameSync(master.root, away);
    mkdirSync(master.root);
    master.ufs.mountPoint = "/";
  };
  const options = { isOverwrite: false, persists: false };
  const renamed = master.fileSystem.rename(root, at("/old"), at("/new"), options);
  const isDelayed = until(() => master.events.some(({ kind }) => kind === "intentDelayed"));
  await Promise.race([isDelayed, renamed.then(() => assert.fail("it counts as done"))]);
  master.ufs.before = () => {};
  rmdirSync(master.root);
  renameSync(away, master.root);
  master.ufs.mountPoint = null;
  master.world.pass(100);
  await renamed;
  assert.deepEqual(readdirSync(master.root), ["new"]);
});

test("the rename of a file that replaces another one waits for the folder that has that one", async () => {
  const folder = newFolder();
  const away = `${folder}-away`;
  const ufs = new LocalUnderFileSystem(folder, { disks: new KnownDisks(null) });
  writeFileSync(`${folder}/old`, "x");
  const master = createMasterFixture({ ufs, rootUfsUri: folder });
  await list(master, "/");
  await writeAsync(master, "/old", [1], true);
  renameSync(folder, away);
  const options = { isOverwrite: false, persists: false };
  const renamed = master.fileSystem.rename(root, at("/old"), at("/new"), options);
  let isDone = false;
  void renamed.then(() => (isDone = true));
  await until(() => isDone || master.events.some(({ kind }) => kind === "intentDelayed"));
  assert.equal(isDone, false);
  renameSync(away, folder);
  master.world.pass(100);
  await renamed;
  assert.deepEqual(readdirSync(folder), ["new"]);
});

test("a rename waits for a folder that is moved away in the middle of it", async () => {
  const folder = newFolder();
  const away = `${folder}-away`;
  const ufs = new LocalUnderFileSystem(folder, { disks: new KnownDisks(null) });
  writeFileSync(`${folder}/new`, "new");
  writeFileSync(`${folder}/old`, "old");
  const master = createMasterFixture({ ufs, rootUfsUri: folder });
  await list(master, "/");
  const rename = ufs.rename.bind(ufs);
  ufs.rename = (from, to, options) => {
    ufs.rename = rename;
    return rename(from, to, { ...options, confirm: () => renameSync(folder, away) });
  };
  const options = { isOverwrite: true, persists: false };
  const renamed = master.fileSystem.rename(root, at("/new"), at("/old"), options);
  const isDelayed = until(() => master.events.some(({ kind }) => kind === "intentDelayed"));
  await Promise.race([isDelayed, renamed.then(() => assert.fail("it counts as done"))]);
  renameSync(away, folder);
  master.world.pass(100);
  await renamed;
  assert.deepEqual(readdirSync(folder), ["old"]);
});

test("a file that has got its name is not persisted again while its folder is away", async () => {
  const folder = newFolder();
  const away = `${folder}-away`;
  const ufs = new LocalUnderFileSystem(folder, { disks: new KnownDisks(null) });
  writeFileSync(`${folder}/old`, "old");
  const master = createMasterFixture({ ufs, rootUfsUri: folder });
  await list(master, "/");
  await writeAsync(master, "/new", [1]);
  const [task] = master.persistQueue.pending(1, null);
  assert.ok(task !== undefined);
  writeFileSync(`${folder}/new`, "x"); // an earlier attempt has renamed the temporary file
  const status = ufs.status.bind(ufs);
  const ufsFingerprint = (await status(`${folder}/new`))?.fingerprint ?? "";
  ufs.status = (path) => {
    if (path !== `${folder}/new`) return status(path);
    ufs.status = status;
    renameSync(folder, away);
    return status(path);
  };
  const { fileId, tempUfsPath } = task;
  const report = { lengthBytes: 1, ufsFingerprint, tempUfsPath };
  const persisted = master.persistQueue.persisted(fileId, report);
  const isDelayed = until(() => master.events.some(({ kind }) => kind === "intentDelayed"));
  await Promise.race([isDelayed, persisted]);
  renameSync(away, folder);
  master.world.pass(100);
  await persisted;
  assert.equal(master.state.view.inode(fileId)?.persistence, "PERSISTED");
});

test("a removal fails when the folder is moved away in the middle of it", async () => {
  const folder = newFolder();
  const away = `${folder}-away`;
  const ufs = new LocalUnderFileSystem(folder, { disks: new KnownDisks(null) });
  mkdirSync(`${folder}/d`);
  writeFileSync(`${folder}/d/f`, "x");
  const confirm = () => void (existsSync(folder) && renameSync(folder, away));
  await assert.rejects(ufs.remove(`${folder}/d/f`, false, { confirm }), /is not there/);
  renameSync(away, folder);
  const known = { child: () => "file" as const, confirm };
  await assert.rejects(ufs.removeKnown(`${folder}/d`, known), /is not there/);
});

test("no file is created for a worker to write where a disk within the store is missing", async () => {
  const folder = newFolder();
  const inner = `${folder}/inner`;
  let isMounted = true;
  const isOn = (path: string) => isMounted && path.startsWith(inner);
  const look = {
    mountPointOf: async (path: string) => (isOn(path) ? inner : "/"),
    deviceOf: async (path: string) => (isOn(path) ? 7 : 1),
  };
  const ufs = new LocalUnderFileSystem(folder, { disks: new KnownDisks(null, look) });
  mkdirSync(inner);
  writeFileSync(`${inner}/f`, "x");
  const master = createMasterFixture({ ufs, rootUfsUri: folder });
  const create = (path: string) => master.fileSystem.createFile(root, at(path), CREATE_FILE);
  await list(master, "/inner");
  await create("/inner/before");
  isMounted = false;
  renameSync(inner, `${folder}-away`);
  mkdirSync(inner);
  await assert.rejects(create("/inner/new"), /the disk of .*inner is not there/);
  await create("/outside");
  await writeAsync(master, "/inner/cached", [1]);
  writeFileSync(`${inner}/${NO_DISK}`, "");
  await create("/inner/new");
});

test("a stray file below an unmounted disk does not make that folder the store", async () => {
  const master = createMaster();
  master.put("d/old");
  master.put("unlisted/old");
  await list(master, "/d");
  renameSync(master.root, `${master.root}-away`);
  for (const path of ["d/NOT_MOUNTED", "unlisted/NOT_MOUNTED"]) master.put(path);
  master.ufs.mountPoint = "/";
  await master.fileSystem.exists({ ...root, syncIntervalMs: 0 }, at("/d/old"), STATUS);
  assert.deepEqual(await list(master, "/d", { loadMetadata: "never" }), ["/d/old"]);
  await assert.rejects(list(master, "/unlisted"), /the disk of .* is not there/);
  const options = { owner: "", group: "", mode: 0o644 };
  await assert.rejects(master.ufs.create(`${master.root}/new`, options), /the disk of/);
});

test("nothing is mounted over a name that the parent's missing disk or folder may have", async () => {
  for (const isUnmounted of [true, false]) {
    const folder = newFolder();
    let disk = folder;
    const deviceOf = async (path: string) => (existsSync(path) ? disk.length : null);
    const disks = new KnownDisks(null, { mountPointOf: async () => disk, deviceOf });
    const ufs = new LocalUnderFileSystem(folder, { disks });
    writeFileSync(`${folder}/old`, "x");
    const master = createMasterFixture({ ufs, rootUfsUri: folder });
    await list(master, "/");
    mkdirSync(`${folder}/hidden`);
    renameSync(folder, `${folder}-away`);
    if (isUnmounted) mkdirSync(folder);
    if (isUnmounted) disk = "/";
    const options = { isReadOnly: false, isShared: false, properties: new Map(), isRemount: false };
    const mounted = master.fileSystem.mount(root, at("/hidden"), {
      ...options,
      ufsUri: newFolder(),
    });
    await assert.rejects(mounted, /is not there/);
  }
});

test("a new cluster makes the folder of its root, which had files of an earlier one", async () => {
  const folder = newFolder();
  const ufs = new LocalUnderFileSystem(folder, { disks: new KnownDisks(null) });
  await (await ufs.create(`${folder}/f`, { owner: "", group: "", mode: 0o644 })).commit();
  renameSync(folder, `${folder}-away`);
  createMasterFixture({ ufs, rootUfsUri: folder });
  await until(() => existsSync(folder));
});

test("files are created while a disk within the store hangs, which is asked only once", async () => {
  const folder = newFolder();
  const ufs = new LocalUnderFileSystem(folder, { disks: new KnownDisks(null) });
  const master = createMasterFixture({ ufs, rootUfsUri: folder });
  const create = (path: string) => master.fileSystem.createFile(root, at(path), CREATE_FILE);
  await list(master, "/");
  let lookCount = 0;
  ufs.innerDiskOf = async () => `${folder}/inner`;
  ufs.missingDisk = () => new Promise(() => void lookCount++);
  const created = Promise.all([create("/a"), create("/b")]);
  await until(() => lookCount > 0);
  master.world.pass(SILENCE_MAX_MS);
  await created;
  await create("/c");
  assert.equal(lookCount, 1);
});
