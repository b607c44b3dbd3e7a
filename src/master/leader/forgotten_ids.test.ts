import assert from "node:assert/strict";
import { test } from "node:test";
import { blockIdOf, containerIdOf } from "../../base/common/ids.ts";
import { MemoryKeyValueStore } from "../../base/kv/memory_kv.ts";
import { idsRow } from "../model/cluster_rows.ts";
import { stateRow } from "../model/inode.ts";
import { IDS_KEY, STATE_KEY } from "../model/row_keys.ts";
import { at, CREATE_FILE, createMasterFixture, until } from "../namespace/master_fixture.ts";
import { createMaster, root } from "./ufs_fixture.ts";

test("ids of blocks that workers have are not given to new files", async () => {
  const { fileSystem, blockNamespace, state, events } = createMaster();
  const create = async (path: string) =>
    Number(containerIdOf((await fileSystem.createFile(root, at(path), CREATE_FILE)).id));
  const first = await create("/first");
  blockNamespace.noteNewest(blockIdOf(BigInt(first), 0));
  assert.ok((await create("/next")) < first + 10, "nothing is skipped for a known file");

  const forgotten = first + 1000;
  blockNamespace.noteNewest(blockIdOf(BigInt(forgotten), 3));
  blockNamespace.noteNewest(blockIdOf(BigInt(forgotten), 3));
  await until(() => events.some(({ kind }) => kind === "idsSkipped"));
  const { nextContainerId } = state.view.ids();
  assert.ok((await create("/new")) > forgotten);
  blockNamespace.noteNewest(blockIdOf(BigInt(forgotten), 3));
  blockNamespace.noteNewest(blockIdOf(2n ** 39n - 1n, 0));
  await create("/newer");
  assert.ok(state.view.ids().nextContainerId < nextContainerId + 10, "skipped once");
});

test("the first file after an older journal was put back has an id that no file had", async () => {
  const before = createMaster();
  const { ufs, world, root: rootUfsUri } = before;
  const create = async ({ fileSystem }: Pick<typeof before, "fileSystem">, path: string) =>
    containerIdOf((await fileSystem.createFile(root, at(path), CREATE_FILE)).id);
  await create(before, "/known");
  const store = new MemoryKeyValueStore();
  store.transact((rows) => {
    const all = { start: Uint8Array.of(0), end: Uint8Array.of(255) };
    for (const { key, value } of before.state.store.range(all)) rows.put(key, value);
  });
  let newest = 0n;
  for (let n = 0; n < 40; n++) {
    world.pass(1);
    for (const path of [`/${n}a`, `/${n}b`]) newest = await create(before, path);
  }
  const after = createMasterFixture({ ufs, rootUfsUri, store, world });
  assert.ok((await create(after, "/new")) > newest);
  const { nextContainerId } = after.state.view.ids();
  world.pass(60_000);
  after.journal.lose();
  after.journal.gain();
  await create(after, "/newer");
  assert.ok(after.state.view.ids().nextContainerId < nextContainerId + 10, "skipped once");
});

const HOUR_MS = 3_600_000;

/** A master that has stopped, and a way to start others from copies of its rows. */
async function copiedMaster(isRestored: boolean, aheadMs = 0) {
  const { fileSystem, state, journal, ufs, world, root: rootUfsUri } = createMaster();
  await fileSystem.createFile(root, at("/known"), CREATE_FILE);
  journal.lose();
  const start = () => {
    const store = new MemoryKeyValueStore();
    store.transact((rows) => {
      const all = { start: Uint8Array.of(0), end: Uint8Array.of(255) };
      for (const { key, value } of state.store.range(all)) rows.put(key, value);
      const { nextContainerId } = state.view.ids();
      const frozen = { nextContainerId, frozenBelow: nextContainerId };
      if (isRestored) rows.put(IDS_KEY, idsRow.encode(frozen));
      const row = state.view.state();
      rows.put(STATE_KEY, stateRow.encode({ ...row, lastTimeMs: row.lastTimeMs + aheadMs }));
    });
    return createMasterFixture({ ufs, rootUfsUri, store, world });
  };
  return { world, start };
}

for (const [copy, isRestored, idleMs] of [
  ["of a cluster that was idle for an hour", false, HOUR_MS],
  ["of a cluster that was idle for a year", false, 365 * 24 * HOUR_MS],
  ["made right after a restore", true, 1000],
] as const)
  test(`two starts from one copy ${copy} give out different ids`, async () => {
    const { world, start } = await copiedMaster(isRestored);
    const ids = new Set<bigint>();
    for (const waitMs of [idleMs, 1000]) {
      world.pass(waitMs);
      const { fileSystem, journal } = start();
      for (let n = 0; n < 10; n++)
        ids.add((await fileSystem.createFile(root, at(`/${n}`), CREATE_FILE)).id);
      journal.lose();
    }
    assert.equal(ids.size, 20);
  });

test("two starts from one copy whose time is ahead of the clock give out different ids", async () => {
  const { world, start } = await copiedMaster(false, 24 * HOUR_MS);
  const ids = new Set<bigint>();
  for (const drawn of [0, 0xffff_ffff]) {
    world.random.uint32 = () => drawn;
    world.pass(1000);
    const { fileSystem, journal } = start();
    for (let n = 0; n < 10; n++)
      ids.add((await fileSystem.createFile(root, at(`/${n}`), CREATE_FILE)).id);
    journal.lose();
  }
  assert.equal(ids.size, 20);
});
