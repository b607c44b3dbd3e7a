import assert from "node:assert/strict";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, type TestContext, test } from "node:test";
import { NO_DISK } from "../missing_disk.ts";
import { KnownDisks, mountPointOf } from "./known_disks.ts";
import { makeFolders } from "./local_folders.ts";
import { LocalUnderFileSystem } from "./local_ufs.ts";

test("missingFor() tells an unmounted disk from a folder that was emptied, also after a restart", async () => {
  const folder = mkdtempSync(join(tmpdir(), "rockpool-disks-"));
  try {
    const root = join(folder, "data");
    const file = join(folder, "disks.json");
    mkdirSync(root);
    let disk = root;
    const look = { mountPointOf: async () => disk, deviceOf: async () => 1 };
    const open = () => new KnownDisks(file, look);
    assert.equal(await open().missingFor(root), null, "nothing is known");
    await open().note(root);
    disk = folder;
    assert.equal(await open().missingFor(root), null, "it never had files");
    disk = root;
    writeFileSync(join(root, "f"), "x");
    await open().note(root);
    rmSync(join(root, "f"));
    assert.equal(await open().missingFor(root), null, "it was emptied");
    disk = folder;
    assert.equal(await open().missingFor(root), root);
    writeFileSync(join(root, ".rockpool.tmp.0123456789ab.f"), "x");
    assert.equal(await open().missingFor(root), root, "a worker wrote into the empty folder");
    writeFileSync(join(root, "f"), "x");
    await open().note(root);
    assert.equal(await open().missingFor(root), root, "a stray file lies below the disk");
    writeFileSync(join(root, NO_DISK), "");
    assert.equal(await open().missingFor(root), null, "the folder is used without the disk");
    await open().note(root);
    rmSync(join(root, NO_DISK));
    assert.equal(await open().missingFor(root), null);
    writeFileSync(file, "{");
    assert.equal(await open().missingFor(root), null);
  } finally {
    rmSync(folder, { recursive: true });
  }
});

test("mountPointOf() finds the folder at which a file system is mounted", async () => {
  assert.equal(await mountPointOf("/proc/self"), "/proc");
  assert.equal(await mountPointOf("/proc/self", () => []), "/proc");
  assert.equal(await mountPointOf("/"), "/");
  const found = await mountPointOf(tmpdir());
  assert.ok(tmpdir().startsWith(found) && dirname(found) !== "");
});

const home = mkdtempSync(join(tmpdir(), "rockpool-disks-"));
after(() => rmSync(home, { recursive: true, force: true }));
const OPTIONS = { owner: "", group: "", mode: 0o644 };
let made = 0;

/** A store on a disk of its own that can be unmounted, and the notes of a process that uses it. */
function createStore() {
  const disk = join(home, `disk-${made++}`);
  const root = join(disk, "data");
  const state = { isMounted: true };
  mkdirSync(root, { recursive: true });
  const look = {
    mountPointOf: async () => (state.isMounted ? disk : "/"),
    deviceOf: async (path: string) =>
      readdirSync(join(path, "..")).includes("data") ? (state.isMounted ? 7 : 1) : null,
  };
  const openAgain = () =>
    new LocalUnderFileSystem(root, { disks: new KnownDisks(`${disk}.json`, look) });
  /** A process on a host that has never used the store. */
  const openAfresh = () => new LocalUnderFileSystem(root, { disks: new KnownDisks(null, look) });
  return {
    ...{ root, openAgain, openAfresh },
    ufs: openAgain(),
    /** @param leaves whether the bare disk's folder has the root, too */
    unmount(leaves: boolean) {
      state.isMounted = false;
      renameSync(disk, `${disk}.away`);
      mkdirSync(leaves ? root : disk, { recursive: true });
    },
    mount() {
      state.isMounted = true;
      rmSync(disk, { recursive: true });
      renameSync(`${disk}.away`, disk);
    },
  };
}

for (const leaves of [true, false])
  test(`nothing is changed where the disk of a store is missing (root there: ${leaves})`, async () => {
    const { ufs, root, openAgain, openAfresh, unmount, mount } = createStore();
    await (await ufs.create(`${root}/a`, OPTIONS)).commit();
    unmount(leaves);
    const isRefused = {
      status: "UNAVAILABLE",
      message: /the disk of .* is not there/,
    };
    const told = openAfresh();
    await told.expectDisk((await ufs.knownDisk()) ?? "");
    // A process that was started since then knows the disk, too, and one that is told of it.
    for (const store of [ufs, openAgain(), told]) {
      await assert.rejects(store.create(`${root}/b`, OPTIONS), isRefused);
      await assert.rejects(store.createDirectory(`${root}/d`, OPTIONS), isRefused);
      await assert.rejects(store.remove(`${root}/a`, false), isRefused);
      await assert.rejects(store.rename(`${root}/a`, `${root}/b`), isRefused);
      await assert.rejects(store.setMode(`${root}/a`, 0o600), isRefused);
    }
    assert.deepEqual(readdirSync(join(root, "..")), leaves ? ["data"] : []);
    mount();
    await (await ufs.create(`${root}/b`, OPTIONS)).commit();
    assert.deepEqual(readdirSync(root), ["a", "b"]);
    assert.equal(readFileSync(`${root}/a`, "utf8"), "");
  });

test("no folder is made below a disk that is unmounted during a rename", async () => {
  const { ufs, root, unmount } = createStore();
  await (await ufs.create(`${root}/a`, OPTIONS)).commit();
  const confirm = async () => unmount(true);
  const renamed = ufs.rename(`${root}/a`, `${root}/d/a`, { confirm });
  await assert.rejects(renamed, /the disk of .* is not there/);
  assert.deepEqual(readdirSync(root), []);
});

test("folders are made on the disk that was approved", {
  skip: process.platform !== "linux",
}, async () => {
  const { root, unmount, mount } = createStore();
  const approve = async () => unmount(true);
  await makeFolders(`${root}/d/e`, () => {}, approve);
  assert.deepEqual(readdirSync(root), []);
  mount();
  assert.deepEqual(readdirSync(`${root}/d`), ["e"]);
});

test("a store that is emptied on its disk can be written", async () => {
  const { ufs, root } = createStore();
  await (await ufs.create(`${root}/a`, OPTIONS)).commit();
  assert.equal(await ufs.remove(`${root}/a`, false), true);
  await ufs.createDirectory(`${root}/d`, OPTIONS);
  assert.deepEqual(readdirSync(root), ["d"]);
});

test("a disk that is mounted within a store is missed, too", async () => {
  const root = join(home, `outer-${made++}`);
  const inner = join(root, "inner");
  const state = { isMounted: true };
  const isOn = (path: string) => state.isMounted && `${path}/`.startsWith(`${inner}/`);
  const look = {
    mountPointOf: async (path: string) => (isOn(path) ? inner : home),
    deviceOf: async (path: string) => (isOn(path) ? 7 : 1),
  };
  const ufs = new LocalUnderFileSystem(root, { disks: new KnownDisks(null, look) });
  for (const name of ["f", "inner/sub/g"])
    await (await ufs.create(join(root, name), OPTIONS)).commit();
  assert.equal((await ufs.list(join(inner, "sub")))?.length, 1);
  assert.equal(await ufs.missingDisk(join(inner, "sub")), null);
  state.isMounted = false;
  renameSync(inner, `${root}.away`);
  mkdirSync(inner);
  assert.equal(await ufs.missingDisk(join(inner, "sub")), inner);
  assert.equal(await ufs.missingDisk(join(root, "f")), null);
  await assert.rejects(ufs.create(join(inner, "new"), OPTIONS), { status: "UNAVAILABLE" });
  await (await ufs.create(join(root, "new"), OPTIONS)).commit();
  assert.deepEqual(readdirSync(inner), []);
});

/** Looks at real folders, with a table of mounts that the test keeps. */
function withMounts(folders: ReadonlySet<string>) {
  const entry = { id: "", device: "", type: "", source: "" };
  const mounts = () => ["/", ...folders].map((folder) => ({ ...entry, folder }));
  return {
    mountPointOf: (path: string) => mountPointOf(path, mounts),
    deviceOf: async (path: string) => (existsSync(path) ? 1 : null),
    identityOf: async (path: string) => (existsSync(path) ? `${statSync(path).ino}` : null),
  };
}

test("a bind mount on the device of its parent is missed", async () => {
  const root = join(realpathSync(home), `bound-${made++}`);
  const mounted = new Set([root]);
  const ufs = new LocalUnderFileSystem(root, { disks: new KnownDisks(null, withMounts(mounted)) });
  await (await ufs.create(`${root}/a`, OPTIONS)).commit();
  mounted.clear();
  renameSync(root, `${root}.away`);
  mkdirSync(root);
  await assert.rejects(ufs.create(`${root}/b`, OPTIONS), /the disk of .* is not there/);
});

test("a store that was moved off its disk, and has left a link, is not missed", async () => {
  const disk = join(realpathSync(home), `left-${made++}`);
  const root = join(disk, "store");
  const disks = new KnownDisks(null, withMounts(new Set([disk])));
  mkdirSync(join(root, "d"), { recursive: true });
  await disks.note(root);
  assert.equal(await disks.diskOf(root), disk);
  cpSync(root, `${disk}.moved`, { recursive: true });
  rmSync(root, { recursive: true });
  symlinkSync(`${disk}.moved`, root);
  assert.equal(await disks.missingFor(root), null);
});

/** A store with the file `inner/f`, which is on a device of its own. */
async function createInnerDevice(root: string, mounted: ReadonlySet<string>) {
  const deviceOf = async (path: string) => (path.includes("/inner") ? 7 : 1);
  const disks = new KnownDisks(null, { ...withMounts(mounted), deviceOf });
  const ufs = new LocalUnderFileSystem(root, { disks });
  await (await ufs.create(`${root}/inner/f`, OPTIONS)).commit();
  await ufs.list(`${root}/inner`);
  return ufs;
}

test("a folder with a device of its own that is no mount point can be removed and made", async () => {
  const root = join(realpathSync(home), `volumes-${made++}`);
  const ufs = await createInnerDevice(root, new Set());
  assert.equal(await ufs.removeKnown(`${root}/inner`, { child: () => "file" }), null);
  await ufs.createDirectory(`${root}/inner`, OPTIONS);
});

test("a disk within a store is missed if the store is named by a link", async () => {
  const real = join(realpathSync(home), `linked-${made++}`);
  const root = `${real}.link`;
  mkdirSync(real);
  symlinkSync(real, root);
  const mounted = new Set([`${real}/inner`]);
  const ufs = await createInnerDevice(root, mounted);
  mounted.clear();
  renameSync(`${real}/inner`, `${real}.away`);
  mkdirSync(`${real}/inner`);
  assert.equal(await ufs.missingDisk(`${root}/inner/f`), `${root}/inner`);
  await assert.rejects(ufs.create(`${root}/inner/g`, OPTIONS), { status: "UNAVAILABLE" });
});

test("disks that are noted at the same time are all kept", async () => {
  const look = { mountPointOf: async (root: string) => root, deviceOf: async () => 1 };
  const all = Array.from({ length: 7 }, (_, at) => join(home, `many-${at}`));
  for (const root of all) {
    mkdirSync(root);
    writeFileSync(join(root, "f"), "x");
  }
  for (let round = 0; round < 60; round++) {
    const file = join(home, `many-${round}.json`);
    const disks = new KnownDisks(file, look);
    const roots = all.slice(0, 2 + (round % 6));
    await Promise.all(roots.map((root) => disks.note(root)));
    const { disks: noted } = JSON.parse(readFileSync(file, "utf8"));
    assert.deepEqual(Object.keys(noted).sort(), roots);
  }
});

const IS_MISSED = { status: "UNAVAILABLE", message: /had files, and is not there/ };

/** A store whose folder was renamed after it got a file. */
async function createMovedStore() {
  const root = join(home, `moved-${made++}`);
  const openAgain = () => new LocalUnderFileSystem(root, { disks: new KnownDisks(`${root}.json`) });
  const ufs = openAgain();
  await (await ufs.create(`${root}/a`, OPTIONS)).commit();
  renameSync(root, `${root}.away`);
  return { root, ufs, openAgain };
}

test("a folder that had files and was moved away is not made again", async () => {
  const { root, ufs, openAgain } = await createMovedStore();
  const told = new LocalUnderFileSystem(root, { disks: new KnownDisks(null) });
  await told.expectDisk(await ufs.knownDisk());
  for (const store of [ufs, openAgain(), told]) {
    await assert.rejects(store.create(`${root}/b`, OPTIONS), IS_MISSED);
    await assert.rejects(store.createDirectory(`${root}/d/e`, OPTIONS), IS_MISSED);
    await assert.rejects(store.createDirectory(root, OPTIONS), IS_MISSED);
    await assert.rejects(store.remove(`${root}/a`, false), IS_MISSED);
    await assert.rejects(store.open(`${root}/a`), IS_MISSED);
    await assert.rejects(store.rename(`${root}/a`, `${root}/b`), IS_MISSED);
  }
  assert.equal(existsSync(root), false);
  mkdirSync(root);
  await (await ufs.create(`${root}/d/b`, OPTIONS)).commit();
});

test("a folder that is moved away during a rename is not made again", async () => {
  const { root, ufs } = await createMovedStore();
  renameSync(`${root}.away`, root);
  const confirm = async () => renameSync(root, `${root}.away`);
  await assert.rejects(ufs.rename(`${root}/a`, `${root}/d/a`, { confirm }), IS_MISSED);
  assert.equal(existsSync(root), false);
});

test("a worker makes the folder of an earlier cluster when the leader has seen no files", async () => {
  const { root, openAgain } = await createMovedStore();
  const worker = openAgain();
  await worker.expectDisk(null);
  await (await worker.create(`${root}/b`, OPTIONS)).commit();
});

test("beginAnew() makes the folder of an earlier cluster, unless its disk is missing", async () => {
  const moved = await createMovedStore();
  await moved.openAgain().beginAnew();
  assert.deepEqual(readdirSync(moved.root), []);
  const { ufs, root, openAgain, unmount } = createStore();
  await (await ufs.create(`${root}/a`, OPTIONS)).commit();
  unmount(false);
  await openAgain().beginAnew();
  assert.equal(existsSync(root), false);
});

test("a device within a store that is no mount is looked at once", async (t) => {
  const root = mkdtempSync(join(tmpdir(), "rockpool-subvolume-"));
  t.after(() => rmSync(root, { recursive: true }));
  const inner = join(root, "subvolume");
  mkdirSync(inner);
  const disks = new KnownDisks(null, {
    mountPointOf: async () => "/",
    deviceOf: async (path) => (path === inner ? 7 : 1),
  });
  await disks.noteWithin(root, inner);
  assert.deepEqual([disks.isNoted(root, 7), disks.isNoted(root, 8)], [true, false]);
  assert.equal(await disks.innerOf(root, join(inner, "f")), null);
});

/** A worker that has written a file to a store on this disk, which is empty after its restart. */
async function restartedWorker(t: TestContext, diskOf: (root: string) => string) {
  const home = mkdtempSync(join(tmpdir(), "rockpool-disks-"));
  t.after(() => rmSync(home, { recursive: true }));
  const root = join(home, "data");
  let disk = diskOf(root);
  const look = { mountPointOf: async () => disk, deviceOf: async () => 1 };
  const open = () => new KnownDisks(join(home, "disks.json"), look);
  const first = open();
  await first.expect(root, disk);
  mkdirSync(join(root, "d"), { recursive: true });
  await first.note(root);
  rmSync(join(root, "d"), { recursive: true });
  disk = "/";
  return { root, disks: open() };
}

test("a worker keeps its note of a disk that the leader had named before", async (t) => {
  const { root, disks } = await restartedWorker(t, (root) => root);
  await disks.expect(root, "/"); // from a leader that has never seen the disk
  assert.equal(await disks.missingFor(root), root);
});

test("a worker that has a store on its own disk does not miss the leader's mount of it", async (t) => {
  const { root, disks } = await restartedWorker(t, () => "/");
  await disks.expect(root, root);
  assert.equal(await disks.missingFor(root), null);
});

test("a disk that one leader has named counts, whatever those without notes say", async () => {
  const root = join(tmpdir(), "rockpool-disks-nowhere");
  const disks = new KnownDisks(null, { mountPointOf: async () => "/", deviceOf: async () => 1 });
  for (const disk of ["/", root, "/", null]) await disks.expect(root, disk);
  assert.equal(await disks.missingFor(root), root);
});
