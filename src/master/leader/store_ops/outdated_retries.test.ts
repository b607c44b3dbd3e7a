/** Refused changes that an administrator retries after their users have gone on. */

import assert from "node:assert/strict";
import { existsSync, mkdirSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { RockpoolError } from "../../../base/common/errors.ts";
import { at, CREATE_FILE } from "../../namespace/master_fixture.ts";
import { COMPLETE, createMaster, list, newFolder, REMOVE, rejects, root } from "../ufs_fixture.ts";

type Master = ReturnType<typeof createMaster>;
const TO_FREE = { isOverwrite: false };

async function refuse({ stores }: Master, change: () => Promise<unknown>): Promise<void> {
  for (const store of stores.values())
    store.before = (call) => {
      if (/^(remove|rename)/.test(call)) throw new RockpoolError("PERMISSION_DENIED", "immutable");
    };
  await rejects(change(), "PERMISSION_DENIED");
  for (const store of stores.values()) store.before = () => {};
}

async function assertNotRetried({ storeChanges }: Master): Promise<void> {
  const ids = storeChanges.list().map(({ id }) => id);
  assert.equal(ids.length, 1);
  assert.deepEqual(await storeChanges.settle(ids, true), ids);
}

// After a burst, entries share their time.
for (const burstCount of [0, 1100])
  test(`a removal leaves a tree that has moved to its path, after ${burstCount} entries at once`, async () => {
    const master = createMaster();
    const { fileSystem } = master;
    for (let number = 0; number < burstCount; number++)
      await fileSystem.createFile(root, at(`/${number}`), CREATE_FILE);
    for (const path of ["now/data/junk", "next/data/precious"]) master.put(path);
    utimesSync(`${master.root}/next/data/precious`, 0, 0);
    await list(master, "/");
    await refuse(master, () =>
      fileSystem.remove(root, at("/now/data"), { ...REMOVE, isUnchecked: true }),
    );
    await fileSystem.rename(root, at("/now"), at("/former"), TO_FREE);
    await fileSystem.rename(root, at("/next"), at("/now"), TO_FREE);
    await assertNotRetried(master);
    assert.ok(existsSync(`${master.root}/now/data/precious`));
  });

test("the old file of a refused overwrite stays", async () => {
  const master = createMaster();
  const { fileSystem } = master;
  master.put("f");
  await fileSystem.createFile(root, at("/f"), { ...CREATE_FILE, isOverwrite: true });
  await refuse(master, () => fileSystem.completeFile(root, at("/f"), COMPLETE));
  await assertNotRetried(master);
  assert.ok(existsSync(`${master.root}/f`));
});

test("nothing is retried in a mount that has become read-only", async () => {
  const master = createMaster();
  const { fileSystem } = master;
  const ufsUri = newFolder();
  writeFileSync(`${ufsUri}/f`, "kept");
  const options = {
    ufsUri,
    isReadOnly: false,
    isShared: false,
    isRemount: false,
    properties: new Map(),
  };
  await fileSystem.mount(root, at("/m"), options);
  await refuse(master, () => fileSystem.remove(root, at("/m/f"), REMOVE));
  await fileSystem.updateMount(root, at("/m"), { ...options, isReadOnly: true });
  await assertNotRetried(master);
  assert.ok(existsSync(`${ufsUri}/f`));
});

for (const kind of ["file", "directory"])
  test(`the rename of a ${kind} that its user has repeated is not taken back`, async () => {
    const master = createMaster();
    const make = (text: string) =>
      kind === "file" ? master.put("in", text) : mkdirSync(`${master.root}/in`);
    const rename = () => master.fileSystem.rename(root, at("/in"), at("/out"), TO_FREE);
    make("first");
    await refuse(master, rename);
    await rename();
    make("the second");
    await assertNotRetried(master);
    assert.deepEqual(master.state.view.walk(at("/out")).missing, []);
  });

test("a rename that was taken back and repeated leaves a later file at its old name", async () => {
  const master = createMaster();
  const rename = () => master.fileSystem.rename(root, at("/in"), at("/out"), TO_FREE);
  master.put("in", "first");
  await refuse(master, rename);
  await rename();
  rmSync(`${master.root}/out`);
  master.put("in", "of others");
  assert.equal(master.storeChanges.list()[0]?.isTakenBack, true);
  await assertNotRetried(master);
  assert.ok(existsSync(`${master.root}/in`));
});
