import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { RockpoolError } from "../../../base/common/errors.ts";
import { MemoryKeyValueStore } from "../../../base/kv/memory_kv.ts";
import { checkRows } from "../../commands/state_fixture.ts";
import type { CompleteFileOptions } from "../../model/api.ts";
import {
  at,
  CREATE_FILE,
  createMasterFixture,
  STATUS,
  until,
} from "../../namespace/master_fixture.ts";
import {
  COMPLETE,
  createMaster,
  list,
  movesAside,
  newFolder,
  persistNext,
  REMOVE,
  rejects,
  root,
  WatchedUfs,
  writeAsync,
} from "../ufs_fixture.ts";

const OVERWRITE = { isOverwrite: true };

test("a rename that the store refuses gives back the file it should have replaced", async () => {
  const rootUfsUri = newFolder();
  writeFileSync(join(rootUfsUri, "source"), "from the store");
  const ufs = new WatchedUfs(rootUfsUri);
  const store = new MemoryKeyValueStore();
  const fixture = createMasterFixture({ ufs, rootUfsUri, store });
  const { fileSystem, state, removedBlocks } = fixture;
  await fileSystem.getStatus(root, at("/source"), STATUS);
  await writeAsync(fixture, "/only-cached", [5]);
  const before = await fileSystem.getStatus(root, at("/only-cached"), STATUS);
  const rename = () => fileSystem.rename(root, at("/source"), at("/only-cached"), OVERWRITE);
  ufs.before = (call) => {
    if (call.startsWith("rename")) throw new RockpoolError("PERMISSION_DENIED", "read-only store");
  };
  await rejects(rename(), "PERMISSION_DENIED");
  checkRows({ store, state });
  const after = await fileSystem.getStatus(root, at("/only-cached"), STATUS);
  assert.deepEqual([after.id, after.blocks], [before.id, before.blocks]);
  assert.equal(after.persistence, "TO_BE_PERSISTED");
  assert.equal(state.view.persistRow(after.id)?.state, "waiting");
  assert.equal((await fileSystem.getStatus(root, at("/source"), STATUS)).lengthBytes, 14);
  assert.deepEqual(removedBlocks, []);

  ufs.before = () => {};
  await rename();
  await until(() => removedBlocks.length === 1);
  assert.equal((await fileSystem.getStatus(root, at("/only-cached"), STATUS)).lengthBytes, 14);
  assert.equal(state.view.inode(before.id), null);
  checkRows({ store, state });
});

type Fixture = ReturnType<typeof createMaster>;

/** A folder with the file /d/f, which the namespace knows. */
async function withOld(): Promise<Fixture> {
  const fixture = createMaster();
  fixture.put("d/f", "old");
  fixture.put("d/other");
  await list(fixture, "/", { isRecursive: true });
  return fixture;
}

/** The text of a file in the store; null when there is none. */
function textAt({ root: folder }: Fixture, path: string): string | null {
  const place = join(folder, path);
  return existsSync(place) ? readFileSync(place, "utf8") : null;
}

const shownLength = async ({ fileSystem }: Fixture, path: string) =>
  (await fileSystem.getStatus(root, at(path), { ...STATUS, loadMetadata: "always" })).lengthBytes;

/** Writes five bytes that only the cache gets. */
async function writeCached(
  { fileSystem, blockNamespace }: Fixture,
  path: string,
  completion: Partial<CompleteFileOptions> = {},
) {
  const options = { ...CREATE_FILE, isOverwrite: true };
  const { id } = await fileSystem.createFile(root, at(path), options);
  const call = { ...root, writtenFileId: id };
  await blockNamespace.commitBlock(await fileSystem.newBlockId(call, at(path)), 5);
  await fileSystem.completeFile(call, at(path), { ...COMPLETE, ...completion });
}

const replace = (fixture: Fixture) => writeAsync(fixture, "/d/f", [5], true);

/** The ways in which clients replace /d/f by a file that is to be persisted. */
const WAYS: Readonly<Record<string, (fixture: Fixture) => Promise<void>>> = {
  "an overwrite": replace,
  "a rename of a waiting file": async (fixture) => {
    await writeAsync(fixture, "/d/new", [5]);
    await fixture.fileSystem.rename(root, at("/d/new"), at("/d/f"), OVERWRITE);
  },
  "a rename that persists": async (fixture) => {
    await writeCached(fixture, "/d/new");
    const options = { ...OVERWRITE, persists: true };
    await fixture.fileSystem.rename(root, at("/d/new"), at("/d/f"), options);
  },
  "a completion under its name": (fixture) =>
    writeCached(fixture, "/d/new", {
      ...{ isAsyncPersist: true, place: { path: at("/d/f"), isOverwrite: true } },
    }),
};

for (const [way, write] of Object.entries(WAYS))
  test(`the under store keeps a file until ${way} has persisted the new one`, async () => {
    const fixture = await withOld();
    await write(fixture);
    assert.equal(textAt(fixture, "d/f"), "old");
    assert.equal(await shownLength(fixture, "/d/f"), 5);
    assert.deepEqual(await list(fixture, "/d", { loadMetadata: "always" }), ["/d/f", "/d/other"]);
    await persistNext(fixture, "newer");
    assert.equal(textAt(fixture, "d/f"), "newer");
    assert.deepEqual(readdirSync(join(fixture.root, "d")), ["f", "other"]);
    assert.equal(
      (await fixture.fileSystem.getStatus(root, at("/d/f"), STATUS)).persistence,
      "PERSISTED",
    );
    checkRows({ state: fixture.state, store: fixture.state.store });
  });

test("a file that is only to be cached takes the place of the old one at once", async () => {
  const fixture = await withOld();
  await writeCached(fixture, "/d/f");
  assert.equal(textAt(fixture, "d/f"), null);
  await replace(fixture);
  await persistNext(fixture, "newer");
  await writeCached(fixture, "/d/new");
  await fixture.fileSystem.rename(root, at("/d/new"), at("/d/f"), OVERWRITE);
  assert.equal(textAt(fixture, "d/f"), null);
  const place = { path: at("/d/other"), isOverwrite: true };
  await writeCached(fixture, "/d/new", { place });
  assert.equal(textAt(fixture, "d/other"), null);
});

test("what the store keeps for a waiting file is removed with it, or with a directory above", async () => {
  for (const path of ["/d/f", "/d"]) {
    const fixture = await withOld();
    await replace(fixture);
    await replace(fixture);
    await fixture.fileSystem.remove(root, at(path), REMOVE);
    assert.equal(textAt(fixture, "d/f"), null);
    assert.equal(textAt(fixture, "d/other"), path === "/d" ? null : "x");
    assert.deepEqual(fixture.persistQueue.pending(1, null), []);
  }
});

test("what the store keeps for a waiting file moves with it, or with a directory above", async () => {
  const fixture = await withOld();
  const { fileSystem } = fixture;
  await replace(fixture);
  await fileSystem.rename(root, at("/d/f"), at("/g"), { isOverwrite: false });
  assert.deepEqual([textAt(fixture, "d/f"), textAt(fixture, "g")], [null, "old"]);
  await fileSystem.rename(root, at("/g"), at("/d/g"), { isOverwrite: false });
  await fileSystem.rename(root, at("/d"), at("/e"), { isOverwrite: false });
  assert.equal(textAt(fixture, "e/g"), "old");
  assert.deepEqual(await list(fixture, "/", { isRecursive: true, loadMetadata: "always" }), [
    "/e",
    "/e/g",
    "/e/other",
  ]);
  // The new file can only go on to replace the old one at its path.
  await fileSystem.rename(root, at("/e/g"), at("/e/other"), OVERWRITE);
  assert.deepEqual([textAt(fixture, "e/g"), textAt(fixture, "e/other")], [null, "x"]);
  await persistNext(fixture, "newer");
  assert.equal(textAt(fixture, "e/other"), "newer");
});

test("what the store keeps for a waiting file goes to the name of one that only workers have", async () => {
  const fixture = await withOld();
  const { fileSystem, state, ufs } = fixture;
  await replace(fixture);
  await writeAsync(fixture, "/g", [7]);
  const rename = () => fileSystem.rename(root, at("/d/f"), at("/g"), OVERWRITE);
  ufs.before = (call) => {
    if (call.startsWith("rename")) throw new RockpoolError("PERMISSION_DENIED", "read-only store");
  };
  await rejects(rename(), "PERMISSION_DENIED");
  assert.deepEqual([await shownLength(fixture, "/d/f"), await shownLength(fixture, "/g")], [5, 7]);
  ufs.before = () => {};
  await rename();
  assert.deepEqual([textAt(fixture, "d/f"), textAt(fixture, "g")], [null, "old"]);
  checkRows({ state, store: state.store });
  await persistNext(fixture, "newer");
  assert.equal(textAt(fixture, "g"), "newer");
});

test("users can return to the version that the store has, when no worker has the new one", async () => {
  const fixture = await withOld();
  const { fileSystem } = fixture;
  await replace(fixture);
  const options = { isRecursive: false, isAlluxioOnly: true };
  await rejects(fileSystem.remove(root, at("/d/f"), options), "FAILED_PRECONDITION", /on its way/);
  await fileSystem.remove(root, at("/d/f"), { ...options, isUnchecked: true });
  assert.equal(textAt(fixture, "d/f"), "old");
  assert.deepEqual(await list(fixture, "/d"), ["/d/f", "/d/other"]);
  const { lengthBytes, persistence } = await fileSystem.getStatus(root, at("/d/f"), STATUS);
  assert.deepEqual([lengthBytes, persistence], [3, "PERSISTED"]);
  await writeAsync(fixture, "/d/new", [5]);
  const giveUp = () => fileSystem.remove(root, at("/d/new"), { ...options, isUnchecked: true });
  await rejects(giveUp(), "FAILED_PRECONDITION", /on its way/);
});

test("an overwrite that its client gives up leaves the old file", async () => {
  const fixture = await withOld();
  const { fileSystem } = fixture;
  const options = { ...CREATE_FILE, isOverwrite: true, isAsyncPersist: true };
  const { id } = await fileSystem.createFile(root, at("/d/f"), options);
  await fileSystem.remove({ ...root, writtenFileId: id }, at("/d/f"), REMOVE);
  assert.equal(await shownLength(fixture, "/d/f"), 3);
});

test("a file that is renamed while it is written costs no old file before it is persisted", async () => {
  const fixture = await withOld();
  const { fileSystem, blockNamespace } = fixture;
  const begin = async () => {
    const options = { ...CREATE_FILE, isAsyncPersist: true };
    const { id } = await fileSystem.createFile(root, at("/d/new"), options);
    await fileSystem.rename(root, at("/d/new"), at("/d/f"), OVERWRITE);
    assert.equal(textAt(fixture, "d/f"), "old");
    return { ...root, writtenFileId: id };
  };
  await fileSystem.remove(await begin(), at("/d/f"), REMOVE); // as when its client is killed
  assert.equal(await shownLength(fixture, "/d/f"), 3);
  const call = await begin();
  await blockNamespace.commitBlock(await fileSystem.newBlockId(call, at("/d/f")), 5);
  await fileSystem.completeFile(call, at("/d/f"), { ...COMPLETE, isAsyncPersist: true });
  await persistNext(fixture, "newer");
  assert.equal(textAt(fixture, "d/f"), "newer");
});

test("a waiting file replaces what others wrote before it, and nothing that they wrote since", async () => {
  const fixture = await withOld();
  fixture.put("d/f", "of others");
  await assert.rejects(replace(fixture), { reason: "UNSHOWN_VERSION" });
  await replace(fixture);
  await persistNext(fixture, "newer");
  assert.equal(textAt(fixture, "d/f"), "newer");
  await replace(fixture);
  fixture.put("d/f", "of others");
  const aside = await movesAside(fixture, "/d/f", () => persistNext(fixture, "again"));
  assert.equal(textAt(fixture, "d/f"), "of others");
  assert.equal(fixture.persistQueue.pending(1, null).length, 1);
  await until(() => readdirSync(fixture.root).length === 1); // no temporary file
  await fixture.fileSystem.remove(root, aside, REMOVE);
  assert.equal(await shownLength(fixture, "/d/f"), 9);
});

test("what others wrote under the name of a waiting file is not removed with its folder", async () => {
  const fixture = await withOld();
  await replace(fixture);
  fixture.put("d/f", "of others");
  const remove = () => fixture.fileSystem.remove(root, at("/d"), REMOVE);
  await rejects(remove(), "FAILED_PRECONDITION", /has \/d\/f, which was never listed/);
  assert.equal(textAt(fixture, "d/f"), "of others");
  rmSync(join(fixture.root, "d/f"));
  await remove();
  assert.equal(textAt(fixture, "d/other"), null);
});

test("what others wrote under a name that is being overwritten stays", async () => {
  const fixture = await withOld();
  const { fileSystem } = fixture;
  const options = { ...CREATE_FILE, isOverwrite: true, isAsyncPersist: true };
  await fileSystem.createFile(root, at("/d/f"), options);
  fixture.put("d/f", "of others");
  const rename = fileSystem.rename(root, at("/d/other"), at("/d/f"), OVERWRITE);
  await rejects(rename, "ALREADY_EXISTS");
  await rejects(fileSystem.remove(root, at("/d"), REMOVE), "FAILED_PRECONDITION", /never listed/);
  await fileSystem.remove(root, at("/d/f"), REMOVE);
  assert.equal(textAt(fixture, "d/f"), "of others");
  assert.equal(await shownLength(fixture, "/d/f"), 9);
});

test("a file in the store takes the place of a waiting one and of what that was to replace", async () => {
  const fixture = await withOld();
  const { fileSystem, ufs } = fixture;
  await replace(fixture);
  const rename = () => fileSystem.rename(root, at("/d/other"), at("/d/f"), OVERWRITE);
  ufs.before = (call) => {
    if (call.startsWith("rename")) throw new RockpoolError("PERMISSION_DENIED", "read-only store");
  };
  await rejects(rename(), "PERMISSION_DENIED");
  assert.deepEqual([textAt(fixture, "d/f"), await shownLength(fixture, "/d/f")], ["old", 5]);
  ufs.before = () => {};
  await rename();
  assert.deepEqual([textAt(fixture, "d/f"), await shownLength(fixture, "/d/f")], ["x", 1]);
  assert.deepEqual(readdirSync(join(fixture.root, "d")), ["f"]);
});

test("a file that waits to be persisted later goes at once to a path of the store", async () => {
  const fixture = await withOld();
  const { fileSystem, persistQueue } = fixture;
  await writeCached(fixture, "/d/new", { isAsyncPersist: true, persistWaitMs: 1e9 });
  assert.deepEqual(persistQueue.pending(1, null), []);
  await fileSystem.rename(root, at("/d/new"), at("/d/f"), OVERWRITE);
  assert.equal(textAt(fixture, "d/f"), "old");
  await persistNext(fixture, "newer");
  assert.equal(textAt(fixture, "d/f"), "newer");
});
