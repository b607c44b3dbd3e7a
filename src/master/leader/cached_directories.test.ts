/** Forced listings of directories that were made in the cache alone. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { RockpoolError } from "../../base/common/errors.ts";
import { at, CREATE_DIRECTORY, CREATE_FILE } from "../namespace/master_fixture.ts";
import { createMaster, root } from "./ufs_fixture.ts";

async function withCachedDirectory() {
  const master = createMaster();
  const { fileSystem } = master;
  await fileSystem.createDirectory(root, at("/a/b"), { ...CREATE_DIRECTORY, isPersisted: false });
  await fileSystem.createFile(root, at("/a/b/ours"), CREATE_FILE);
  const forced = async () => {
    const names: string[] = [];
    const options = { isRecursive: false, loadMetadata: "always" } as const;
    for await (const batch of fileSystem.listStatus(root, at("/a/b"), options))
      for (const { name } of batch) names.push(name);
    return names;
  };
  return { ...master, forced };
}

test("a forced listing finds the files of others in a directory that was not persisted", async () => {
  const { forced, put } = await withCachedDirectory();
  assert.deepEqual(await forced(), ["ours"]);
  put("a/b/theirs");
  assert.deepEqual(await forced(), ["ours", "theirs"]);
});

test("a file of others at the name of such a directory leaves it as it is", async () => {
  const { forced, put } = await withCachedDirectory();
  put("a/b");
  assert.deepEqual(await forced(), ["ours"]);
});

test("such a directory is listed while its store is away", async () => {
  const { forced, ufs } = await withCachedDirectory();
  ufs.before = () => {
    throw new RockpoolError("UNAVAILABLE", "away");
  };
  assert.deepEqual(await forced(), ["ours"]);
});
