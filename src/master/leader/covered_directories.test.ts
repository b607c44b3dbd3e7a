/** A new directory counts as listed, so none may be made over one that the under store has. */
import assert from "node:assert/strict";
import { renameSync } from "node:fs";
import { test } from "node:test";
import { at, CREATE_DIRECTORY, CREATE_FILE, until } from "../namespace/master_fixture.ts";
import { createMaster, list, REMOVE, rejects, root, writeAsync } from "./ufs_fixture.ts";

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
