/** Files that get their names in the under store after a worker has written them. */
import assert from "node:assert/strict";
import { chmodSync, existsSync, linkSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { RockpoolError, type StatusName } from "../../../base/common/errors.ts";
import { at, until } from "../../namespace/master_fixture.ts";
import {
  createMaster,
  list,
  movesAside,
  persistNext,
  REMOVE,
  rejects,
  root,
  writeAsync,
} from "../ufs_fixture.ts";

/** A file whose bytes a worker has written under a temporary name. */
async function writtenFile() {
  const { root: path, put, ufs, ...fixture } = createMaster();
  await writeAsync(fixture, "/a", [10]);
  const [task] = fixture.persistQueue.pending(1, null);
  assert.ok(task !== undefined);
  const { tempUfsPath, fileId } = task;
  put(tempUfsPath.slice(path.length + 1), "1".repeat(10));
  const { fingerprint: ufsFingerprint = "" } = (await ufs.status(tempUfsPath)) ?? {};
  const report = { lengthBytes: 10, ufsFingerprint, tempUfsPath };
  const persisted = () => fixture.persistQueue.persisted(fileId, report);
  const stateOf = () => fixture.state.view.inode(fileId)?.persistence;
  return { ...fixture, path, ufs, task, tempUfsPath, persisted, stateOf };
}

test("a file that others take as soon as it has its name is not persisted again", async () => {
  const { path, ufs, persisted, stateOf, ...fixture } = await writtenFile();
  ufs.after = () => rmSync(join(path, "a"), { force: true });
  await persisted();
  assert.equal(stateOf(), "PERSISTED");
  assert.deepEqual(fixture.persistQueue.pending(1, null), []);
  assert.deepEqual(await list(fixture, "/", { loadMetadata: "always" }), []);
});

test("a file is persisted when its store names it and refuses to remove the temporary one", async () => {
  const { path, ufs, tempUfsPath, persisted, stateOf } = await writtenFile();
  ufs.before = (call) => {
    if (!call.startsWith(`rename ${tempUfsPath}`)) return;
    linkSync(tempUfsPath, join(path, "a"));
    throw new RockpoolError("PERMISSION_DENIED", "Nobody may remove anything here");
  };
  await persisted();
  assert.equal(stateOf(), "PERSISTED");
  assert.equal(readFileSync(join(path, "a"), "utf8"), "1".repeat(10));
  assert.equal(readdirSync(path).length, 2);
});

test("a file for which its directory has no room goes back to the queue, and can be removed", async () => {
  const { path, ufs, tempUfsPath, persisted, stateOf, ...fixture } = await writtenFile();
  ufs.before = (call) => {
    if (call.startsWith(`rename ${tempUfsPath}`))
      throw new RockpoolError("RESOURCE_EXHAUSTED", "The quota of the directory is exceeded");
  };
  await rejects(persisted(), "RESOURCE_EXHAUSTED");
  assert.equal(stateOf(), "TO_BE_PERSISTED");
  assert.equal(fixture.persistQueue.pending(1, null).length, 1);
  await fixture.fileSystem.remove(root, at("/a"), REMOVE);
  await until(() => readdirSync(path).length === 0);
});

test("a removed file leaves nothing in its store when its worker's answer was lost", async () => {
  const { path, task, ...fixture } = await writtenFile();
  const { persistQueue } = fixture;
  persistQueue.notWritten?.(task, new RockpoolError("UNAVAILABLE", "The connection is broken"));
  persistQueue.gone?.(task.fileId);
  await fixture.fileSystem.remove(root, at("/a"), REMOVE);
  assert.equal(readdirSync(path).length, 1);
  persistQueue.notWritten?.(task, new RockpoolError("UNAVAILABLE", "The connection is broken"));
  persistQueue.gone?.(task.fileId);
  await until(() => readdirSync(path).length === 0);
});

test("a file that its store refused leaves nothing there when its directory is removed", async () => {
  const { root: path, ...fixture } = createMaster();
  const { fileSystem, state, ufs } = fixture;
  await writeAsync(fixture, "/d/f", [10]);
  ufs.before = (call) => {
    if (call.startsWith("rename")) throw new RockpoolError("RESOURCE_EXHAUSTED", "Full");
  };
  const parts = { ...fixture, root: path };
  await rejects(persistNext(parts, "1".repeat(10)), "RESOURCE_EXHAUSTED");
  await fileSystem.remove(root, at("/d"), REMOVE);
  await until(() => state.view.intents(0, 1).length === 0);
  assert.deepEqual(readdirSync(path), []);
});

test("a file that is written while its directory is removed leaves nothing there", async () => {
  const { root: path, ...fixture } = createMaster();
  const { fileSystem, persistQueue, put, state, ufs } = fixture;
  put("d/old");
  await list(fixture, "/d");
  await writeAsync(fixture, "/d/f", [10]);
  const [task] = persistQueue.pending(1, null);
  assert.ok(task !== undefined);
  const { fileId, tempUfsPath } = task;
  put(tempUfsPath.slice(path.length + 1), "1".repeat(10));
  const report = { lengthBytes: 10, ufsFingerprint: "", tempUfsPath };
  let reported = Promise.resolve();
  ufs.before = (call) => {
    if (call === `remove ${path}/d`)
      reported = rejects(persistQueue.persisted(fileId, report), "NOT_FOUND");
  };
  await fileSystem.remove(root, at("/d"), REMOVE);
  await reported;
  await until(() => state.view.intents(0, 1).length === 0);
  assert.deepEqual(readdirSync(path), []);
});

test("files that were never persisted can be removed while their store is away", async () => {
  const fixture = createMaster();
  await writeAsync(fixture, "/f", [10]);
  fixture.ufs.before = () => {
    throw new RockpoolError("UNAVAILABLE", "away");
  };
  await fixture.fileSystem.remove(root, at("/f"), REMOVE);
  assert.deepEqual(fixture.state.view.intents(0, 1), [], "no change waits for the store");
});

test("a file gets its name only with its mode, even if the disk is full for a while", async () => {
  const { path, ufs, world, persisted, stateOf, tempUfsPath } = await writtenFile();
  chmodSync(tempUfsPath, 0o600); // so that the leader has to set the mode
  let failures = 0;
  ufs.before = (call) => {
    if (call.startsWith("setMode") && failures++ === 0)
      throw new RockpoolError("RESOURCE_EXHAUSTED", "No space left on device");
  };
  const done = persisted();
  await until(() => failures === 1 && world.timerCount > 1);
  assert.ok(!existsSync(join(path, "a")));
  world.pass(1000);
  await done;
  assert.equal(stateOf(), "PERSISTED");
  assert.deepEqual(readdirSync(path), ["a"]);
});

for (const end of ["refused", "dropped"])
  for (const owner of ["its own copy", "no file of others"])
    test(`a file whose persisting is ${end} after it got its name replaces ${owner}`, async () => {
      const master = createMaster();
      const { ufs, storeChanges } = master;
      const stored = join(master.root, "a");
      await writeAsync(master, "/a", [4]);
      let status: StatusName = "UNAVAILABLE";
      ufs.before = () => {
        if (existsSync(stored)) throw new RockpoolError(status, "Not now");
      };
      ufs.after = (call) => ufs.before(call);
      const failed = assert.rejects(persistNext(master, "ours"));
      await until(() => storeChanges.list().length > 0);
      if (end === "refused") status = "PERMISSION_DENIED";
      const ids = storeChanges.list().map(({ id }) => id);
      await storeChanges.settle(ids, end === "refused");
      await failed;
      ufs.before = () => {};
      const isOwn = owner === "its own copy";
      if (!isOwn) master.put("a", "theirs");
      const again = () => persistNext(master, "anew");
      await (isOwn ? again() : movesAside(master, "/a", again));
      assert.equal(readFileSync(stored, "utf8"), isOwn ? "anew" : "theirs");
    });
