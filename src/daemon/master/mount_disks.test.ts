import assert from "node:assert/strict";
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, test } from "node:test";
import { RockpoolError } from "../../base/common/errors.ts";
import { ROOT_INODE_ID } from "../../base/common/ids.ts";
import type { Path } from "../../base/common/path.ts";
import { FakeTime } from "../../base/world/time_fixture.ts";
import { INITIALIZE, mountCommand, Replica } from "../../master/commands/state_fixture.ts";
import { KnownDisks } from "../../ufs/local/known_disks.ts";
import { LocalUnderFileSystem } from "../../ufs/local/local_ufs.ts";
import { NO_DISK } from "../../ufs/missing_disk.ts";
import { isFolderInUse, MountDisks, REST_MS, storeNotes } from "./mount_disks.ts";

let home = "";
beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), "mount-disks-"));
});
afterEach(() => rmSync(home, { recursive: true }));

/** The state of a master that never leads, with its notes. */
function createStandby(disks: Pick<KnownDisks, "note">) {
  const { state, run } = bound(new Replica());
  const time = new FakeTime();
  run({ ...INITIALIZE, rootUfsUri: "s3://bucket" });
  const notes = {
    note: (root: string) => disks.note(root),
    noteFolder: async () => {},
    noteUnseen: async () => {},
  };
  const note = storeNotes(notes, () => assert.fail("no store is opened"), {
    diskOf: async () => null,
  });
  return { run, time, watch: new MountDisks(note, () => state.view.mounts(), time.clock) };
}
const bound = (replica: Replica) => ({
  state: replica.state,
  run: (command: Parameters<Replica["run"]>[0]) => assert.ok(replica.run(command).isOk),
});

async function until(condition: () => boolean): Promise<void> {
  while (!condition()) await new Promise((resolve) => setImmediate(resolve));
}

test("a master that never used a mounted store misses its disk", async () => {
  const disk = join(home, "disk");
  const root = join(disk, "logs");
  let isMounted = true;
  const look = {
    mountPointOf: async () => (isMounted ? disk : "/"),
    deviceOf: async () => (isMounted ? 7 : 1),
  };
  const file = join(home, "disks.json");
  const disks = new KnownDisks(file, look);
  const { run, time, watch } = createStandby(disks);
  watch.look();
  run(mountCommand("/logs", `file://${root}`));
  mkdirSync(root, { recursive: true });
  watch.look();
  assert.equal(await disks.missingFor(root), null);
  // The store was empty when it was mounted.
  writeFileSync(join(root, "f"), "x");
  await time.pass(REST_MS);
  watch.look();
  await until(() => existsSync(file));
  isMounted = false;
  renameSync(disk, `${disk}.away`);
  mkdirSync(root, { recursive: true });
  assert.equal(await new KnownDisks(file, look).missingFor(root), disk);
});

test("a master without a note keeps the leader's disk, unless the store says that it has none", async () => {
  const root = join(home, "nfs");
  mkdirSync(root);
  const open = () =>
    new KnownDisks(join(home, "disks.json"), {
      mountPointOf: async () => "/",
      deviceOf: async () => 1,
    });
  const missedAfter = async (diskOf: () => Promise<string | null>) => {
    const note = storeNotes(open(), () => assert.fail("no store is opened"), { diskOf });
    await note({ mountId: 2, path: "/m" as Path, ufsUri: root });
    return open().missingFor(root);
  };
  const noLeader = () => Promise.reject(new RockpoolError("UNAVAILABLE", "No master leads"));
  for (const vague of [noLeader, async () => null, async () => "/"])
    assert.equal(await missedAfter(vague), null);
  assert.equal(await missedAfter(async () => root), root);
  assert.equal(await missedAfter(noLeader), root);
  rmSync(join(home, "disks.json"));
  writeFileSync(join(root, "f"), "x");
  assert.equal(await missedAfter(async () => root), root, "a stray file");
  rmSync(join(home, "disks.json"));
  await missedAfter(noLeader);
  assert.equal(await missedAfter(async () => root), root, "the leader is asked again");
  // This host has the files on its own disk.
  writeFileSync(join(root, NO_DISK), "");
  await missedAfter(noLeader);
  rmSync(join(root, NO_DISK));
  assert.equal(await missedAfter(async () => root), null);
});

/** A master that has never seen the folders of its stores, since they are away. */
function createNewcomer() {
  const { state, run } = bound(new Replica());
  const disks = new KnownDisks(null);
  disks.expectWhere((folder) => isFolderInUse(state.view, folder));
  const open = (folder: string) => new LocalUnderFileSystem(folder, { disks });
  return { state, run, open };
}
const IS_MISSED = { status: "UNAVAILABLE", message: /is not there/ };
const MAKING = { owner: "", group: "", mode: 0o755 };

test("a master that has never seen a mounted folder does not make it again", async () => {
  const folder = join(home, "nfs", "data");
  const { run, open } = createNewcomer();
  run({ ...INITIALIZE, rootUfsUri: "s3://bucket" });
  run(mountCommand("/m", `file://${folder}`));
  const store = open(folder);
  await assert.rejects(store.createDirectory(`${folder}/d`, MAKING), IS_MISSED);
  await assert.rejects(store.remove(`${folder}/f`, false), IS_MISSED);
  const worker = new LocalUnderFileSystem(folder, { disks: new KnownDisks(null) });
  await worker.expectDisk(await store.knownDisk());
  await assert.rejects(worker.create(`${folder}/f`, MAKING), IS_MISSED);
  assert.equal(existsSync(folder), false);
  await open(`${folder}/backups`).requireFolder(); // is no mount's folder
  // An empty folder gives its files up.
  mkdirSync(folder, { recursive: true });
  await store.createDirectory(`${folder}/d`, MAKING);
});

test("it misses the folder of the root once the namespace has a file there", async () => {
  const folder = join(home, "root");
  const { state, run, open } = createNewcomer();
  const store = open(folder);
  await store.requireFolder();
  run({ ...INITIALIZE, rootUfsUri: folder });
  const load = (directoryId: typeof ROOT_INODE_ID, name: string, isDirectory: boolean) => {
    const directory = state.view.existing(directoryId);
    assert.equal(directory.kind, "directory");
    const { childVersion } = directory;
    const fact = { ...MAKING, name, isDirectory, lengthBytes: 0, lastModifiedMs: 5 };
    const facts = [{ ...fact, fingerprint: "p" }];
    const rest = { blockSizeBytes: 100, isListed: true };
    run({ kind: "loadedFromUfs", directoryId, childVersion, facts, ...rest });
    return state.view.child(directoryId, name)?.id ?? assert.fail("it is loaded");
  };
  run(mountCommand("/m", "s3://bucket"));
  load(state.view.child(ROOT_INODE_ID, "m")?.id ?? assert.fail("it is mounted"), "f", false);
  // Its `mkdir` may be the one that makes the folder.
  const directoryId = load(ROOT_INODE_ID, "d", true);
  await store.requireFolder();
  assert.equal(await store.knownDisk(), null);
  load(directoryId, "f", false);
  await assert.rejects(store.requireFolder(), IS_MISSED);
  assert.notEqual(await store.knownDisk(), null);
});

test("stores that hang hold few threads, and are not asked again", async () => {
  const asked: string[] = [];
  const { run, time, watch } = createStandby({
    note(root) {
      asked.push(root);
      return root === "/hangs" ? new Promise(() => {}) : Promise.resolve(root !== "/empty");
    },
  });
  for (const name of ["hangs", "empty", "a", "b"]) run(mountCommand(`/${name}`, `/${name}`));
  watch.look();
  await time.pass(0);
  assert.deepEqual(asked.sort(), ["/a", "/b", "/empty", "/hangs"]);
  asked.length = 0;
  for (let i = 0; i < 3; i++) {
    await time.pass(REST_MS);
    watch.look();
  }
  await time.pass(0);
  assert.deepEqual(asked, ["/empty", "/empty", "/empty"]);
  run({ kind: "unmount", path: "/empty" as Path });
  asked.length = 0;
  watch.look();
  await time.pass(0);
  assert.deepEqual(asked.sort(), ["/a", "/b"]);
});

test("stores that hang keep no others from being looked at", async () => {
  const asked: string[] = [];
  const { run, time, watch } = createStandby({
    note(root) {
      asked.push(root);
      return root.startsWith("/hangs") ? new Promise(() => {}) : Promise.resolve(true);
    },
  });
  const names = ["hangs1", "hangs2", "hangs3", "well"];
  for (const name of names) run(mountCommand(`/${name}`, `/${name}`));
  for (let i = 0; i < 2; i++) {
    watch.look();
    await time.pass(REST_MS);
  }
  assert.deepEqual(asked, ["/hangs1", "/hangs2", "/hangs3", "/well"]);
});
