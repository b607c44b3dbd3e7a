import assert from "node:assert/strict";
import { readdirSync, statSync } from "node:fs";
import { test } from "node:test";
import { RockpoolError } from "../../../base/common/errors.ts";
import {
  at,
  CREATE_DIRECTORY,
  CREATE_FILE,
  createMasterFixture,
} from "../../namespace/master_fixture.ts";
import { createMaster, ended, newFolder, rejects, root, WatchedUfs } from "../ufs_fixture.ts";

const THROUGH = { ...CREATE_FILE, isThrough: true };

async function withDirectory(mode: number) {
  const master = createMaster();
  await master.fileSystem.createDirectory(root, at("/a/b"), { ...CREATE_DIRECTORY, mode });
  return master;
}

test("a private directory is in the store before a worker writes below it", async () => {
  for (const mode of [0o700, 0o750, 0o711]) {
    const master = await withDirectory(mode);
    await master.fileSystem.createFile(root, at("/a/b/c/f"), THROUGH);
    assert.equal(statSync(`${master.root}/a/b`).mode & 0o777, mode);
    assert.deepEqual(readdirSync(`${master.root}/a/b`), ["c"]);
  }
});

test("nothing is made for a cached file", async () => {
  const master = await withDirectory(0o700);
  await master.fileSystem.createFile(root, at("/a/b/f"), CREATE_FILE);
  assert.deepEqual(readdirSync(master.root), []);
});

test("a store that refuses the masters a directory does not fail the create", async () => {
  const master = await withDirectory(0o700);
  master.ufs.before = (call) => {
    if (call.startsWith("mkdir")) throw new RockpoolError("PERMISSION_DENIED", "refused", "");
  };
  const { path } = await master.fileSystem.createFile(root, at("/a/b/f"), THROUGH);
  assert.equal(path, "/a/b/f");
  assert.deepEqual(readdirSync(master.root), []);
});

test("a directory that its owner may not change is not made in advance", async () => {
  const master = await withDirectory(0o700);
  const create = (path: string, mode: number) =>
    master.fileSystem.createDirectory(root, at(path), { ...CREATE_DIRECTORY, mode });
  await create("/a/b/sealed", 0o550);
  await create("/a/b/sealed/inner", 0o700);
  await master.fileSystem.createFile(root, at("/a/b/sealed/inner/f"), THROUGH);
  assert.deepEqual(readdirSync(`${master.root}/a/b`), []);
});

test("a store that is away leaves no incomplete file in a private directory", async () => {
  const master = await withDirectory(0o700);
  master.ufs.before = (call) => {
    if (call.startsWith("mkdir")) throw new RockpoolError("UNAVAILABLE", "away", "");
  };
  const created = master.fileSystem.createFile(root, at("/a/b/f"), THROUGH);
  await rejects(ended(master.world, created), "UNAVAILABLE");
  assert.deepEqual(master.state.view.walk(at("/a/b/f")).missing, ["f"]);
});

test("an empty private directory that a full store refuses does not count as persisted", async () => {
  const master = await withDirectory(0o700);
  master.ufs.before = (call) => {
    if (call.startsWith("mkdir")) throw new RockpoolError("RESOURCE_EXHAUSTED", "full", "");
  };
  await master.fileSystem.createFile(root, at("/a/b/f"), THROUGH);
  assert.equal(master.state.view.walk(at("/a/b")).inodes.at(-1)?.persistence, "NOT_PERSISTED");
});

test("private directories that come with the file are made, too", async () => {
  const folder = newFolder();
  const ufs = new WatchedUfs(folder);
  const { fileSystem } = createMasterFixture({ ufs, rootUfsUri: folder, umask: 0o077 });
  await fileSystem.createDirectory(root, at("/a"), { ...CREATE_DIRECTORY, mode: 0o700 });
  await fileSystem.createFile(root, at("/a/b/f"), THROUGH);
  assert.equal(statSync(`${folder}/a/b`).mode & 0o777, 0o700);
});
