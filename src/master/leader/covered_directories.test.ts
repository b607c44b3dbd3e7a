/** A new directory counts as listed, so none may be made over one that the under store has. */
import assert from "node:assert/strict";
import { existsSync, renameSync, utimesSync } from "node:fs";
import { test } from "node:test";
import { RockpoolError } from "../../common/errors.ts";
import { lastOf } from "../model/inode_tree.ts";
import { at, CREATE_DIRECTORY, CREATE_FILE, until } from "../namespace/master_fixture.ts";
import { ASK_AGAIN_MS } from "./sync/store_patience.ts";
import {
  COMPLETE,
  createMaster,
  ended,
  list,
  persistNext,
  REMOVE,
  rejects,
  root,
  writeAsync,
} from "./ufs_fixture.ts";

test("a file that is created while its directory leaves the cluster hides no others", async () => {
  const master = createMaster();
  const { fileSystem, journal } = master;
  master.put("d/old");
  await list(master, "/d");
  const propose = journal.propose.bind(journal);
  const removal = { isProposed: false, isLetThrough: false };
  journal.propose = async (payload) => {
    removal.isProposed = true;
    await until(() => removal.isLetThrough);
    return propose(payload);
  };
  const removed = fileSystem.remove(root, at("/d"), { ...REMOVE, isAlluxioOnly: true });
  await until(() => removal.isProposed);
  const created = fileSystem.createFile(root, at("/d/new"), {
    ...CREATE_FILE,
    isAsyncPersist: true,
  });
  await new Promise(setImmediate);
  removal.isLetThrough = true;
  await Promise.all([removed, created]);
  assert.deepEqual(await list(master, "/d"), ["/d/new", "/d/old"]);
});

test("no parent is made while the store that may have it is away", async () => {
  const master = createMaster();
  master.put("d/old");
  master.put("e/old");
  await list(master, "/e");
  renameSync(master.root, `${master.root}.away`);
  await rejects(writeAsync(master, "/d/new", [1]), "UNAVAILABLE", /not there/);
  await writeAsync(master, "/new", [1]);
  await writeAsync(master, "/e/f/new", [1]);
  renameSync(`${master.root}.away`, master.root);
  await writeAsync(master, "/d/new", [1]);
  assert.deepEqual(await list(master, "/d"), ["/d/new", "/d/old"]);
});

test("a directory that is loaded for a new file, and leaves at once, is loaded again", async () => {
  const master = createMaster();
  master.put("d/old");
  master.ufs.before = async (call) => {
    if (!call.endsWith("/d/new")) return;
    master.ufs.before = () => {};
    await master.fileSystem.remove(root, at("/d"), { ...REMOVE, isAlluxioOnly: true });
  };
  await writeAsync(master, "/d/new", [1]);
  assert.deepEqual(await list(master, "/d"), ["/d/new", "/d/old"]);
});

test("no directory takes a name while the store that may have it is away", async () => {
  const master = createMaster();
  const { fileSystem } = master;
  master.put("d/old");
  master.put("e/old");
  await list(master, "/e");
  renameSync(master.root, `${master.root}.away`);
  const make = (path: string) => fileSystem.createDirectory(root, at(path), CREATE_DIRECTORY);
  await rejects(make("/d"), "UNAVAILABLE", /not there/);
  await make("/e/new");
  const renamed = fileSystem.rename(root, at("/e/new"), at("/d"), { isOverwrite: false });
  await rejects(renamed, "UNAVAILABLE", /not there/);
  renameSync(`${master.root}.away`, master.root);
  assert.deepEqual(await list(master, "/d"), ["/d/old"]);
});

/** The cached directory `/stage` takes the name `/d`, whose removal or rename is then refused. */
async function coverRefused(change: "remove" | "rename", persists = false) {
  const master = createMaster();
  const { fileSystem, state, ufs } = master;
  for (const name of ["d/old", "d/e/old"]) {
    master.put(name);
    utimesSync(`${master.root}/${name}`, 0, 0); // before the start of the master's clock
  }
  await list(master, "/", { isRecursive: true });
  await fileSystem.createFile(root, at("/stage/e/new"), CREATE_FILE);
  await fileSystem.completeFile(root, at("/stage/e/new"), COMPLETE);
  let isRefused = false;
  ufs.before = async (call) => {
    if (!call.startsWith(change)) return;
    await until(() => isRefused);
    throw new RockpoolError("PERMISSION_DENIED", "No right");
  };
  const changed =
    change === "remove"
      ? fileSystem.remove(root, at("/d"), REMOVE)
      : fileSystem.rename(root, at("/d"), at("/before"), { isOverwrite: false });
  await until(() => state.view.walk(at("/d")).missing.length > 0);
  await fileSystem.rename(root, at("/stage"), at("/d"), { isOverwrite: false, persists });
  await until(() => lastOf(state.view.walk(at("/d/e"))).isInUfs === persists);
  isRefused = true;
  await rejects(changed, "PERMISSION_DENIED");
  return master;
}

for (const change of ["remove", "rename"] as const)
  for (const persists of [false, true])
    test(`a ${persists ? "persisted" : "cached"} directory hides nothing that the store refuses to ${change}`, async () => {
      const master = await coverRefused(change, persists);
      assert.deepEqual(await list(master, "/d/e"), ["/d/e/new", "/d/e/old"]);
      assert.deepEqual(await list(master, "/d"), ["/d/e", "/d/old"]);
    });

test("a directory that is listed while its store is away hides nothing of a refused removal", async () => {
  const master = await coverRefused("remove");
  const { world } = master;
  renameSync(master.root, `${master.root}.away`);
  assert.deepEqual(await ended(world, list(master, "/d")), ["/d/e"]);
  renameSync(`${master.root}.away`, master.root);
  // The first question may share one that was asked while the store was away.
  world.pass(ASK_AGAIN_MS);
  await list(master, "/d");
  world.pass(ASK_AGAIN_MS);
  assert.deepEqual(await list(master, "/d"), ["/d/e", "/d/old"]);
});

for (const isShown of [true, false])
  test(`a refused rename is not retried when it would take along ${isShown ? "shown" : "unlisted"} files of a reused name`, async () => {
    const master = await coverRefused("rename");
    const { fileSystem, storeChanges, ufs } = master;
    ufs.before = () => {};
    await writeAsync(master, "/d/newer", [1]);
    await persistNext(master, "x");
    await until(() => storeChanges.pendingCount === 0);
    if (!isShown) await fileSystem.remove(root, at("/d"), { ...REMOVE, isAlluxioOnly: true });
    const ids = storeChanges.list().map(({ id }) => id);
    assert.equal(ids.length, 1);
    const left = await storeChanges.settle(ids, true);
    assert.equal(existsSync(`${master.root}/d/newer`), true);
    assert.deepEqual(left, ids);
  });

test("a refused rename is retried while only the cache has what took its old name", async () => {
  const master = await coverRefused("rename");
  const { storeChanges, ufs } = master;
  ufs.before = () => {};
  const ids = storeChanges.list().map(({ id }) => id);
  assert.deepEqual(await storeChanges.settle(ids, true), []);
  assert.equal(existsSync(`${master.root}/before/old`), true);
  assert.deepEqual(await list(master, "/d"), ["/d/e"]);
});
