import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { blockIdOf } from "../../base/common/ids.ts";
import {
  at,
  CREATE_FILE,
  createMasterFixture,
  type MasterFixture,
  NO_CHANGE,
  until,
} from "../namespace/master_fixture.ts";
import { Proposer, SYSTEM } from "./proposer.ts";
import { COMPLETE, createMaster, list, newFolder, root, writeAsync } from "./ufs_fixture.ts";

const HOUR_MS = 3_600_000;

/** A stopped master with the stored file /old, whose TTL ends in an hour, and an open file. */
async function stoppedMaster() {
  const first = createMaster();
  const { fileSystem, ufs, world, root: rootUfsUri } = first;
  const ttl = { ttlMs: HOUR_MS, ttlAction: "DELETE" } as const;
  await fileSystem.createFile(root, at("/old"), { ...CREATE_FILE, ...ttl });
  first.put("old");
  await fileSystem.completeFile(root, at("/old"), { ...COMPLETE, ufsLengthBytes: 1 });
  await fileSystem.createFile(root, at("/open"), CREATE_FILE);
  first.journal.lose();
  world.pass(1000);
  return {
    world,
    nextId: BigInt(first.state.view.ids().nextContainerId),
    isStored: () => existsSync(join(rootUfsUri, "old")),
    start: (rewoundMs = 0) =>
      createMasterFixture({ ufs, rootUfsUri, store: first.state.store, world, rewoundMs }),
  };
}

async function passUntil({ world }: MasterFixture, holds: () => boolean): Promise<void> {
  await until(() => {
    world.pass(1000);
    return holds();
  });
}

test("after a repair, old TTLs wait for an administrator, and old writers fail", async () => {
  const { world, start, isStored } = await stoppedMaster();
  const rewoundMs = world.clock.wallMs();
  const master = start(rewoundMs);
  await assert.rejects(master.fileSystem.completeFile(root, at("/open"), COMPLETE));
  assert.deepEqual(await list(master, "/"), ["/old"]);
  world.pass(HOUR_MS);
  await passUntil(master, () => master.suspension.held.expiredPath === "/old");
  master.journal.lose();

  const unrepaired = start();
  await passUntil(unrepaired, () => unrepaired.suspension.held.expiredPath === "/old");
  assert.ok(isStored());
  await unrepaired.fileSystem.setAttribute(root, at("/old"), { ...NO_CHANGE, ttlMs: 2 * HOUR_MS });
  assert.equal(unrepaired.suspension.held.expiredPath, null);
  assert.equal(await unrepaired.suspension.resume(), true);
  unrepaired.journal.lose();

  const again = start(rewoundMs);
  world.pass(HOUR_MS);
  await passUntil(again, () => !isStored());
  assert.ok(!again.events.some(({ kind }) => kind === "suspended"), "a repair counts once");
});

test("a block with an id that the start has skipped shows that the journal is an old copy", async () => {
  const { world, start, isStored, nextId } = await stoppedMaster();
  const master = start();
  await list(master, "/");
  master.blockNamespace.noteNewest(blockIdOf(nextId + 5n, 0));
  world.pass(HOUR_MS);
  await passUntil(master, () => master.suspension.held.expiredPath === "/old");
  assert.ok(isStored());
});

test("a block from beyond the journal counts as a rewind only if this master still leads", async () => {
  const { start } = await stoppedMaster();
  const master = start();
  await list(master, "/");
  const beyond = blockIdOf(BigInt(master.state.view.ids().nextContainerId) + 5n, 0);
  const has = (wanted: string) => master.events.some(({ kind }) => kind === wanted);
  master.journal.lose();
  master.blockNamespace.noteNewest(beyond);
  await until(() => has("backgroundFailed"));
  master.journal.gain();
  await list(master, "/");
  assert.equal(await master.suspension.resume(), false);
  master.blockNamespace.noteNewest(beyond);
  await until(() => has("suspended"));
});

test("queued files of a held mount are not stored before the cluster is resumed", async () => {
  const master = createMaster();
  const { fileSystem, persistQueue, suspension, state, journal, world } = master;
  const mount = { isReadOnly: false, isShared: false, isRemount: false, properties: new Map() };
  await fileSystem.mount(root, at("/m"), { ...mount, ufsUri: newFolder() });
  await writeAsync(master, "/m/f", [1]);
  const waiting = () => Array.from(persistQueue.waiting(null)).length;
  const throughMs = world.clock.wallMs();
  const suspend = { kind: "suspend", throughMs, belowContainerId: 0, holdsMounts: true } as const;
  await new Proposer(journal, state, world.clock).propose(SYSTEM, suspend);
  assert.equal(waiting(), 0);
  await suspension.resume();
  assert.equal(waiting(), 1);
});

test("a plain restart suspends nothing", async () => {
  const { world, start, isStored, nextId } = await stoppedMaster();
  const master = start();
  await list(master, "/");
  master.blockNamespace.noteNewest(blockIdOf(nextId - 1n, 0));
  await master.fileSystem.completeFile(root, at("/open"), COMPLETE);
  world.pass(HOUR_MS);
  await passUntil(master, () => !isStored());
  assert.equal(await master.suspension.resume(), false);
});

test("a TTL does not count a jump of a single master's clock", async () => {
  const { world, start, isStored } = await stoppedMaster();
  const { wallMs } = world.clock;
  const jumpedAtMs = wallMs();
  const jumpedMs = (sinceMs: number) => (sinceMs < jumpedAtMs ? 2 * HOUR_MS : 0);
  Object.assign(world.clock, {
    cluster: { nowMs: wallMs, passedMs: wallMs, settling: () => null, jumpedMs },
  });
  world.pass(2 * HOUR_MS);
  const master = start();
  await master.fileSystem.createFile(root, at("/new"), {
    ...CREATE_FILE,
    ttlMs: 1,
    ttlAction: "DELETE",
  });
  await passUntil(master, () => master.events.some(({ kind }) => kind === "ttlExpired"));
  assert.deepEqual(await list(master, "/"), ["/old", "/open"]);
  world.pass(HOUR_MS);
  await passUntil(master, () => !isStored());
});
