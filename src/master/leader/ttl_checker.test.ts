import assert from "node:assert/strict";
import { readdirSync, symlinkSync, utimesSync } from "node:fs";
import { test } from "node:test";
import { type BlockId, ROOT_INODE_ID } from "../../base/common/ids.ts";
import { LIST_BATCH } from "../../base/common/limits.ts";
import type { UfsStatus } from "../../ufs/under_file_system.ts";
import { NO_ATTRIBUTES } from "../commands/change.ts";
import { INITIALIZE, Replica } from "../commands/state_fixture.ts";
import type { CreateFileOptions } from "../model/api.ts";
import type { CommandOf } from "../model/command.ts";
import {
  at,
  CREATE_FILE,
  FakeWorld,
  type MasterFixture,
  NO_CHANGE,
  STATUS,
  until,
} from "../namespace/master_fixture.ts";
import { Proposer, SYSTEM } from "./proposer.ts";
import { TtlChecker, type TtlCheckerParts } from "./ttl_checker.ts";
import { COMPLETE, createMaster, list, newFolder, REMOVE, root } from "./ufs_fixture.ts";

const HOUR_MS = 3_600_000;
const DELETE_IN_AN_HOUR = { ...NO_CHANGE, ttlMs: HOUR_MS, ttlAction: "DELETE" } as const;
const FREE_IN_AN_HOUR = { ...NO_CHANGE, ttlMs: HOUR_MS, ttlAction: "FREE" } as const;

const NO_WRITERS: TtlCheckerParts["writers"] = {
  async expire() {},
  isWritten: () => false,
};

/** Advances the time, and waits until the master has applied the TTLs that ended. */
async function pass({ world, state, journal }: MasterFixture, ms: number): Promise<void> {
  world.pass(ms - 2000);
  // The master checks once a second. What the first check starts has ended before the second one.
  for (let second = 0; second < 2; second++) {
    await until(() => world.timerCount > 0);
    world.pass(1000);
  }
  await until(() => world.timerCount > 0 && state.view.intents(0, 1).length === 0);
  assert.ok(journal.isServing());
}

/**
 * Writes a file of one block that only workers have.
 * @returns the block
 */
async function writeCached(fixture: MasterFixture, path: string, ttlMs = -1): Promise<BlockId> {
  const { fileSystem, blockNamespace } = fixture;
  await fileSystem.createFile(root, at(path), { ...CREATE_FILE, ttlMs });
  const block = await fileSystem.newBlockId(root, at(path));
  await blockNamespace.commitBlock(block, 5);
  await fileSystem.completeFile(root, at(path), COMPLETE);
  return block;
}

/** Writes a file that is also in the under store, as a CACHE_THROUGH client does. */
async function writeThrough(
  fixture: ReturnType<typeof createMaster>,
  path: string,
  ttl: Partial<CreateFileOptions> = {},
): Promise<void> {
  const { fileSystem, blockNamespace, put } = fixture;
  await fileSystem.createFile(root, at(path), { ...CREATE_FILE, ...ttl });
  await blockNamespace.commitBlock(await fileSystem.newBlockId(root, at(path)), 5);
  put(path, "12345");
  await fileSystem.completeFile(root, at(path), { ...COMPLETE, ufsLengthBytes: 5 });
}

async function blocksAt(fixture: MasterFixture, ...paths: string[]): Promise<readonly BlockId[]> {
  const infos = paths.map((path) => fixture.fileSystem.getStatus(root, at(path), STATUS));
  return (await Promise.all(infos)).flatMap(({ blocks }) => blocks.map(({ blockId }) => blockId));
}

function expiredIn({ events }: MasterFixture): string[] {
  return events.flatMap((event) =>
    event.kind === "ttlExpired" ? [`${event.action} ${event.path}`] : [],
  );
}

test("DELETE removes a file here and in the under store, an hour after it was made and no earlier", async () => {
  const fixture = createMaster();
  await writeThrough(fixture, "/f", { ttlMs: HOUR_MS, ttlAction: "DELETE" });
  await writeThrough(fixture, "/young", { ttlMs: 2 * HOUR_MS, ttlAction: "DELETE" });
  await pass(fixture, HOUR_MS - 1000);
  assert.deepEqual(await list(fixture, "/"), ["/f", "/young"]);
  await pass(fixture, 3000);
  assert.deepEqual(await list(fixture, "/"), ["/young"]);
  assert.deepEqual(readdirSync(fixture.root), ["young"]);
  assert.deepEqual(expiredIn(fixture), ["DELETE /f"]);
});

test("DELETE removes a directory with all known files, and keeps those of others", async () => {
  const fixture = createMaster();
  const { fileSystem, world } = fixture;
  await writeThrough(fixture, "/d/sub/a");
  await writeThrough(fixture, "/d/other/b");
  await writeCached(fixture, "/d/cached", HOUR_MS);
  fixture.put("d/sub/unknown", "x");
  await fileSystem.setAttribute(root, at("/d"), DELETE_IN_AN_HOUR);
  world.pass(HOUR_MS + 2000);
  await until(() => expiredIn(fixture).length > 0);
  assert.deepEqual(expiredIn(fixture), ["DELETE /d"]);
  assert.deepEqual(readdirSync(fixture.root, { recursive: true }), ["d", "d/sub", "d/sub/unknown"]);
  assert.deepEqual(await list(fixture, "/", { isRecursive: true }), [
    "/d",
    "/d/sub",
    "/d/sub/unknown",
  ]);
});

/** Makes the store tell no times of directories, as buckets do. */
function forgetTimes({ ufs }: ReturnType<typeof createMaster>): void {
  const timeless = (status: UfsStatus): UfsStatus =>
    status.isDirectory ? { ...status, lastModifiedMs: 0 } : status;
  const status = ufs.status.bind(ufs);
  const listed = ufs.list.bind(ufs);
  ufs.status = async (path) => {
    const found = await status(path);
    return found && timeless(found);
  };
  ufs.list = async (path) => (await listed(path))?.map(timeless) ?? null;
}

test("a directory whose store tells no times is removed an hour after it was found, no earlier", async () => {
  const fixture = createMaster();
  forgetTimes(fixture);
  fixture.put("looked-up/f");
  fixture.put("listed/f");
  const { fileSystem, world } = fixture;
  const foundMs = world.clock.wallMs();
  await fileSystem.setAttribute(root, at("/looked-up"), DELETE_IN_AN_HOUR);
  assert.deepEqual(await list(fixture, "/"), ["/listed", "/looked-up"]);
  await fileSystem.setAttribute(root, at("/listed"), DELETE_IN_AN_HOUR);
  const { createdMs, modifiedMs } = await fileSystem.getStatus(root, at("/listed"), STATUS);
  assert.deepEqual([createdMs, modifiedMs], [foundMs, foundMs]);
  await list(fixture, "/", { isRecursive: true }); // only known files are removed
  await pass(fixture, HOUR_MS - 1000);
  assert.deepEqual(await list(fixture, "/"), ["/listed", "/looked-up"]);
  await pass(fixture, 3000);
  assert.deepEqual(await list(fixture, "/"), []);
});

/** As earlier builds loaded directories of a bucket. */
const LOADED_WITHOUT_TIMES: CommandOf<"loadedFromUfs"> = {
  ...{ kind: "loadedFromUfs", directoryId: ROOT_INODE_ID, childVersion: 0, isListed: true },
  blockSizeBytes: 1024,
  facts: ["d", "e"].map((name) => ({
    ...{ name, isDirectory: true, lengthBytes: 0, lastModifiedMs: 0, mode: 0o755 },
    ...{ owner: "o", group: "g", fingerprint: "" },
  })),
};

test("a directory that was loaded without times gets them with its TTL, or when it is looked at again", async () => {
  const fixture = createMaster();
  const { fileSystem, journal, state, world } = fixture;
  fixture.put("d/f");
  fixture.put("e/f");
  await until(() => state.view.isInitialized());
  await new Proposer(journal, state, world.clock).propose(SYSTEM, LOADED_WITHOUT_TIMES);
  const timesOf = async (path: string) => {
    const { createdMs, modifiedMs } = await fileSystem.getStatus(root, at(path), STATUS);
    return [createdMs, modifiedMs];
  };
  assert.deepEqual(await timesOf("/d"), [0, 0]);
  const beganMs = world.clock.wallMs();
  await fileSystem.setAttribute(root, at("/d"), DELETE_IN_AN_HOUR);
  const [setMs = 0] = await timesOf("/d");
  assert.ok(setMs >= beganMs);
  await pass(fixture, HOUR_MS - 2000);
  assert.deepEqual(await list(fixture, "/"), ["/d", "/e"]);
  assert.deepEqual(await timesOf("/e"), [0, 0]);
  forgetTimes(fixture);
  await list(fixture, "/", { loadMetadata: "always" });
  const nowMs = world.clock.wallMs();
  assert.deepEqual(await timesOf("/e"), [nowMs, nowMs]);
  await list(fixture, "/d");
  await pass(fixture, 4000);
  assert.deepEqual(await list(fixture, "/"), ["/e"]);
});

test("a TTL that rules 0 gave to a directory without times begins with rules 11", async () => {
  const replica = new Replica();
  const { state } = replica;
  replica.run(INITIALIZE);
  replica.run(LOADED_WITHOUT_TIMES);
  const id = state.view.walk(at("/d")).inodes.at(-1)?.id;
  assert.ok(id !== undefined);
  const ttl = { ttlMs: HOUR_MS, ttlAction: "DELETE" } as const;
  replica.run({ kind: "setAttribute", ids: [id], ...NO_ATTRIBUTES, ...ttl });
  assert.equal(state.view.existing(id).createdMs, 0);
  const world = new FakeWorld();
  const asked: string[] = [];
  const proposer: Pick<Proposer, "propose"> = {
    async propose(_principal, command) {
      asked.push(command.kind);
      replica.run(command);
      return { value: { kind: "none" }, intentIds: [] };
    },
  };
  const checker = new TtlChecker({
    state,
    proposer: proposer as Proposer, // it asks for nothing else
    intents: { pendingCount: 0, pendingAt: () => 0, ended: async () => {} },
    reclaimer: { wake() {} },
    waits: { async end() {} },
    suspension: { holds: () => false, note() {} },
    writers: NO_WRITERS,
    world,
    onEvent() {},
  });
  const look = async (ms = 1000) => {
    world.pass(ms);
    await until(() => world.timerCount > 0);
  };
  replica.waitMs(world.clock.wallMs());
  replica.run({ kind: "adoptRules", rules: 11 });
  checker.start();
  await look();
  await look();
  assert.deepEqual(asked, ["setAttribute"]);
  await look(2 * HOUR_MS);
  assert.deepEqual(asked, ["setAttribute", "expire"]);
  assert.equal(state.view.pathOf(id), null);
  checker.stop();
});

test("DELETE_ALLUXIO keeps the file in the under store, and never removes an unpersisted one", async () => {
  const fixture = createMaster();
  const { fileSystem, state } = fixture;
  const ttl = { ttlMs: HOUR_MS, ttlAction: "DELETE_ALLUXIO" } as const;
  const change = { ...NO_CHANGE, ...ttl };
  await writeThrough(fixture, "/d/f", ttl);
  await writeCached(fixture, "/d/waits");
  await fileSystem.setAttribute(root, at("/d/waits"), change);
  await fileSystem.scheduleAsyncPersistence(root, at("/d/waits"));
  await pass(fixture, HOUR_MS + 2000);
  assert.deepEqual(expiredIn(fixture), ["DELETE_ALLUXIO /d/f"]);
  assert.equal(state.view.walk(at("/d/f")).missing.length, 1);
  assert.deepEqual(await list(fixture, "/d"), ["/d/f", "/d/waits"], "listing finds it again");
});

test("a file with a persist delay is persisted only after it", async () => {
  const fixture = createMaster();
  const { fileSystem, blockNamespace, persistQueue } = fixture;
  const asked = { ...COMPLETE, isAsyncPersist: true };
  for (const [path, persistWaitMs] of [
    ["/now", 0],
    ["/hour", HOUR_MS],
    ["/never", -1],
    ["/gone", HOUR_MS],
  ] as const) {
    await fileSystem.createFile(root, at(path), CREATE_FILE);
    await blockNamespace.commitBlock(await fileSystem.newBlockId(root, at(path)), 5);
    if (path !== "/hour")
      await fileSystem.completeFile(root, at(path), { ...asked, persistWaitMs });
  }
  await fileSystem.remove(root, at("/gone"), REMOVE);
  await fileSystem.completeFile(root, at("/hour"), { ...asked, persistWaitMs: HOUR_MS });
  await pass(fixture, HOUR_MS - 2000);
  const pending = () =>
    persistQueue.pending(10, null).map(({ fileId }) => fixture.state.view.pathOf(fileId));
  assert.deepEqual(pending(), ["/now"]);
  const next = fixture.takeOver();
  await pass(next, 3000);
  assert.deepEqual(pending(), ["/now", "/hour"]);
});

test("a rename that persists takes a file that is being written when it is complete", async () => {
  const fixture = createMaster();
  const { fileSystem, blockNamespace, persistQueue } = fixture;
  await fileSystem.createFile(root, at("/open"), CREATE_FILE);
  await blockNamespace.commitBlock(await fileSystem.newBlockId(root, at("/open")), 5);
  await fileSystem.rename(root, at("/open"), at("/f"), { isOverwrite: false, persists: true });
  await pass(fixture, HOUR_MS);
  assert.deepEqual(persistQueue.pending(1, null), []);
  const never = { ...COMPLETE, isAsyncPersist: true, persistWaitMs: -1 };
  await fileSystem.completeFile(root, at("/f"), never);
  await pass(fixture, 3000);
  assert.equal(persistQueue.pending(1, null).length, 1);
});

test("a persist delay that ends while the mount is read-only lasts until it is writable", async () => {
  const fixture = createMaster();
  const { fileSystem, persistQueue } = fixture;
  const mount = { isReadOnly: false, isShared: false, properties: new Map<string, string>() };
  await fileSystem.mount(root, at("/m"), { ...mount, isRemount: false, ufsUri: newFolder() });
  await writeCached(fixture, "/m/f");
  await fileSystem.scheduleAsyncPersistence(root, at("/m/f"), HOUR_MS);
  await fileSystem.updateMount(root, at("/m"), { ...mount, isReadOnly: true });
  await pass(fixture, HOUR_MS + 2000);
  assert.deepEqual(persistQueue.pending(1, null), []);
  await fileSystem.updateMount(root, at("/m"), mount);
  await pass(fixture, 3000);
  assert.equal(persistQueue.pending(1, null).length, 1);
});

test("FREE drops the copies of a persisted file, and clears its pin and TTL", async () => {
  const fixture = createMaster();
  await writeThrough(fixture, "/f");
  await writeThrough(fixture, "/other");
  const change = { ...FREE_IN_AN_HOUR, isPinned: true, replicationMin: 2 };
  await fixture.fileSystem.setAttribute(root, at("/f"), change);
  await pass(fixture, HOUR_MS + 2000);
  const info = await fixture.fileSystem.getStatus(root, at("/f"), STATUS);
  const { ttlMs, ttlAction, isPinned, replicationMin, persistence } = info;
  assert.deepEqual([ttlMs, ttlAction, isPinned, replicationMin], [-1, "FREE", false, 0]);
  assert.equal(persistence, "PERSISTED");
  assert.deepEqual(fixture.removedBlocks, await blocksAt(fixture, "/f"));
  assert.deepEqual(fixture.state.view.pinnedFiles(null, 10), []);
  await fixture.fileSystem.setAttribute(root, at("/f"), { ...NO_CHANGE, ttlMs: HOUR_MS });
  await pass(fixture, 2000);
  assert.deepEqual(expiredIn(fixture), ["FREE /f", "FREE /f"]);
});

test("DELETE_ALLUXIO of a directory, and a removal here alone, wait for files on their way to the store", async () => {
  const fixture = createMaster();
  const { put, root: folder, fileSystem, persistQueue, world } = fixture;
  await writeCached(fixture, "/d/sub/queued");
  await writeCached(fixture, "/d/later");
  await fileSystem.scheduleAsyncPersistence(root, at("/d/sub/queued"));
  await fileSystem.scheduleAsyncPersistence(root, at("/d/later"), 2 * HOUR_MS);
  const ttl = { ttlMs: HOUR_MS, ttlAction: "DELETE_ALLUXIO" } as const;
  await fileSystem.setAttribute(root, at("/d"), { ...NO_CHANGE, ...ttl });
  const onlyHere = { isRecursive: true, isAlluxioOnly: true };
  const refused = { status: "FAILED_PRECONDITION", message: /still on its way/ };
  const persist = async () => {
    const [task] = persistQueue.pending(1, null);
    assert.ok(task !== undefined);
    put(task.tempUfsPath.slice(folder.length + 1), "12345");
    const written = { lengthBytes: 5, ufsFingerprint: "", tempUfsPath: task.tempUfsPath };
    await persistQueue.persisted(task.fileId, written);
  };
  for (const path of ["/d/sub/queued", "/d/later"]) {
    await pass(fixture, HOUR_MS + 2000);
    await assert.rejects(fileSystem.remove(root, at("/d"), onlyHere), refused);
    await assert.rejects(fileSystem.remove(root, at(path), onlyHere), refused);
    if (path === "/d/later") await pass(fixture, HOUR_MS);
    assert.deepEqual(await list(fixture, "/"), ["/d"]);
    await persist();
  }
  world.pass(3000);
  await until(() => expiredIn(fixture).length > 0);
  assert.deepEqual(expiredIn(fixture), ["DELETE_ALLUXIO /d"]);
  assert.deepEqual(readdirSync(folder, { recursive: true }).map(String).sort(), [
    ...["d", "d/later", "d/sub", "d/sub/queued"],
  ]);
});

test("DELETE_ALLUXIO keeps a file until it is persisted after its delay", async () => {
  const fixture = createMaster();
  const { put, root: folder, fileSystem, persistQueue, world } = fixture;
  const ttl = { ttlMs: HOUR_MS, ttlAction: "DELETE_ALLUXIO" } as const;
  for (const path of ["/later", "/never"]) {
    await writeCached(fixture, path);
    await fileSystem.setAttribute(root, at(path), { ...NO_CHANGE, ...ttl });
  }
  await fileSystem.scheduleAsyncPersistence(root, at("/later"), 2 * HOUR_MS);
  await pass(fixture, HOUR_MS + 2000);
  assert.deepEqual(expiredIn(fixture), ["DELETE_ALLUXIO /never"]);
  await pass(fixture, HOUR_MS);
  const [task] = persistQueue.pending(1, null);
  assert.ok(task !== undefined);
  put(task.tempUfsPath.slice(folder.length + 1), "12345");
  const written = { lengthBytes: 5, ufsFingerprint: "", tempUfsPath: task.tempUfsPath };
  await persistQueue.persisted(task.fileId, written);
  world.pass(3000);
  await until(() => expiredIn(fixture).length > 1);
  assert.deepEqual(readdirSync(folder), ["later"]);
});

test("the persist queue is searched twice for many directories that DELETE_ALLUXIO removes", async () => {
  const fixture = createMaster();
  const { fileSystem, state } = fixture;
  const ttl = { ttlMs: HOUR_MS, ttlAction: "DELETE_ALLUXIO" } as const;
  await writeCached(fixture, "/kept/f");
  await fileSystem.scheduleAsyncPersistence(root, at("/kept/f"));
  const directories = Array.from({ length: 50 }, (_, n) => `/d${n}`);
  for (const path of [...directories, "/d1/below", "/kept"]) {
    await writeThrough(fixture, `${path}/g`);
    await fileSystem.setAttribute(root, at(path), { ...NO_CHANGE, ...ttl });
  }
  const persistRows = state.view.persistRows.bind(state.view);
  let searches = 0;
  state.view.persistRows = (after, limit) => {
    if (after === null && limit === LIST_BATCH) searches++;
    return persistRows(after, limit);
  };
  fixture.world.pass(HOUR_MS + 2000);
  await until(() => expiredIn(fixture).length >= directories.length);
  assert.equal(searches, 2);
  assert.equal(state.view.walk(at("/kept/f")).missing.length, 0);
});

test("a file that was persisted before its delay ended may be removed here alone", async () => {
  const fixture = createMaster();
  const { put, root: folder, fileSystem, persistQueue } = fixture;
  for (const path of ["/d/early", "/other"]) await writeCached(fixture, path);
  for (const path of ["/d/early", "/other"])
    await fileSystem.scheduleAsyncPersistence(root, at(path), HOUR_MS);
  await fileSystem.scheduleAsyncPersistence(root, at("/d/early"));
  const [task] = persistQueue.pending(1, null);
  assert.ok(task !== undefined);
  put(task.tempUfsPath.slice(folder.length + 1), "12345");
  const written = { lengthBytes: 5, ufsFingerprint: "", tempUfsPath: task.tempUfsPath };
  await persistQueue.persisted(task.fileId, written);
  await fileSystem.remove(root, at("/d"), { isRecursive: true, isAlluxioOnly: true });
  assert.deepEqual(readdirSync(folder, { recursive: true }).map(String).sort(), ["d", "d/early"]);
});

test("FREE waits until the file is persisted", async () => {
  const { put, root: folder, ...fixture } = createMaster();
  await writeCached(fixture, "/f", HOUR_MS);
  await pass(fixture, 2 * HOUR_MS);
  assert.deepEqual([fixture.removedBlocks, expiredIn(fixture)], [[], []]);
  await fixture.fileSystem.scheduleAsyncPersistence(root, at("/f"));
  await pass(fixture, 3000);
  assert.deepEqual([fixture.removedBlocks, expiredIn(fixture)], [[], []]);
  const [task] = fixture.persistQueue.pending(1, null);
  assert.ok(task !== undefined);
  put(task.tempUfsPath.slice(folder.length + 1), "12345");
  const written = { lengthBytes: 5, ufsFingerprint: "", tempUfsPath: task.tempUfsPath };
  await fixture.persistQueue.persisted(task.fileId, written);
  await pass(fixture, 3000);
  assert.deepEqual(fixture.removedBlocks, await blocksAt(fixture, "/f"));
  assert.equal(fixture.removedBlocks.length, 1);
});

test("FREE of a directory frees persisted files at any depth, and keeps others", async () => {
  const fixture = createMaster();
  for (const path of ["/d/a", "/d/sub/b", "/other"]) await writeThrough(fixture, path);
  const only = await writeCached(fixture, "/d/only");
  await fixture.fileSystem.setAttribute(root, at("/d"), { ...NO_CHANGE, isPinned: true });
  await fixture.fileSystem.setAttribute(root, at("/d"), FREE_IN_AN_HOUR);
  await pass(fixture, HOUR_MS + 2000);
  assert.deepEqual(fixture.removedBlocks, await blocksAt(fixture, "/d/a", "/d/sub/b"));
  const pinned = fixture.state.view.pinnedFiles(null, 10);
  assert.deepEqual(pinned, [fixture.state.view.walk(at("/d/only")).inodes.at(-1)?.id]);
  assert.deepEqual(await blocksAt(fixture, "/d/only"), [only]);
  const { ttlMs, isPinned } = await fixture.fileSystem.getStatus(root, at("/d"), STATUS);
  assert.deepEqual([ttlMs, isPinned], [-1, false]);
});

test("a TTL belongs to the file, also after a change, a rename and a new file at the old path", async () => {
  const fixture = createMaster();
  const { fileSystem } = fixture;
  const removing = { ...CREATE_FILE, ttlMs: HOUR_MS, ttlAction: "DELETE" } as const;
  for (const name of ["/unset", "/longer", "/moved", "/replaced", "/gone"])
    await fileSystem.createFile(root, at(name), removing);
  await fileSystem.setAttribute(root, at("/unset"), { ...NO_CHANGE, ttlMs: -1 });
  await fileSystem.setAttribute(root, at("/longer"), { ...NO_CHANGE, ttlMs: 2 * HOUR_MS });
  await fileSystem.rename(root, at("/moved"), at("/moved-away"), { isOverwrite: false });
  await fileSystem.createFile({ ...root, peer: "other:1" }, at("/moved"), CREATE_FILE);
  await fileSystem.createFile(root, at("/replaced"), { ...CREATE_FILE, isOverwrite: true });
  await fileSystem.remove(root, at("/gone"), REMOVE);
  await pass(fixture, HOUR_MS + 2000);
  assert.deepEqual(await list(fixture, "/"), ["/longer", "/moved", "/replaced", "/unset"]);
  assert.deepEqual(expiredIn(fixture), ["DELETE /moved-away"]);
  await pass(fixture, HOUR_MS);
  assert.deepEqual(await list(fixture, "/"), ["/moved", "/replaced", "/unset"]);
});

test("a file that changed or moved while its TTL action was proposed stays", async () => {
  const fixture = createMaster();
  const { fileSystem, state, journal } = fixture;
  await fileSystem.createFile(root, at("/f"), { ...CREATE_FILE, ttlMs: 5, ttlAction: "DELETE" });
  const id = state.view.walk(at("/f")).inodes.at(-1)?.id;
  assert.ok(id !== undefined);
  const throughMs = fixture.world.clock.wallMs() + 10;
  const expire = async (change: {
    action?: "FREE" | "DELETE";
    path?: string;
    throughMs?: number;
  }) => {
    const { action = "DELETE", path = "/f" } = change;
    const ended = [{ id, path: at(path) }];
    const command = { throughMs, ...change, kind: "expire", ended, action } as const;
    await new Proposer(journal, state, fixture.world.clock).propose(SYSTEM, command);
    return state.view.pathOf(id) !== null;
  };
  assert.ok(await expire({ action: "FREE" }));
  assert.ok(await expire({ path: "/g" }));
  assert.ok(await expire({ throughMs: throughMs - 10 }));
  assert.equal(await expire({}), false);
});

test("the root stays when its TTL ends, which is reported once", async () => {
  const fixture = createMaster();
  await fixture.fileSystem.setAttribute(root, at("/"), { ...DELETE_IN_AN_HOUR, ttlMs: 0 });
  await pass(fixture, 3000);
  await pass(fixture, 3000);
  const refused = fixture.events.filter(({ kind }) => kind === "ttlRefused");
  const reason = "Cannot delete the root directory";
  assert.deepEqual(refused, [{ kind: "ttlRefused", path: "/", reason }]);
  assert.equal((await fixture.fileSystem.getStatus(root, at("/"), STATUS)).ttlMs, -1);
});

test("many TTLs that end at once are applied in entries of limited size", async () => {
  const fixture = createMaster();
  const { fileSystem, journal } = fixture;
  const options = { ...CREATE_FILE, ttlMs: HOUR_MS, ttlAction: "DELETE" } as const;
  for (let i = 0; i < 400; i++) await fileSystem.createFile(root, at(`/d${i % 7}/f${i}`), options);
  const entries = journal.log.length;
  await pass(fixture, HOUR_MS + 2000);
  assert.equal((await list(fixture, "/", { isRecursive: true })).length, 7);
  assert.equal(expiredIn(fixture).length, 400);
  const entryCount = journal.log.length - entries;
  assert.ok(entryCount >= 4 && entryCount < 10, String(entryCount));
});

test("no TTL action is applied in a store with thousands of pending changes, or after losing leadership", async () => {
  const fixture = createMaster();
  const { fileSystem, state, journal } = fixture;
  await fileSystem.createFile(root, at("/f"), { ...CREATE_FILE, ttlMs: 5, ttlAction: "DELETE" });
  const mount = { isReadOnly: false, isShared: false, isRemount: false, properties: new Map() };
  await fileSystem.mount(root, at("/other"), { ...mount, ufsUri: newFolder() });
  const ends = { ...CREATE_FILE, ttlMs: 9, ttlAction: "DELETE" } as const;
  await fileSystem.createFile(root, at("/other/f"), ends);
  const world = new FakeWorld();
  const crowdedId = state.view.mounts().at(at("/"))?.mountId;
  const pendingAt = (mountId: number) => (mountId === crowdedId ? 2001 : 0);
  const intents = { pendingCount: 2001, pendingAt, ended: async () => {} };
  const proposer = new Proposer(journal, state, world.clock);
  const checker = new TtlChecker({
    state,
    proposer,
    intents,
    reclaimer: { wake() {} },
    waits: { async end() {} },
    suspension: { holds: () => false, note() {} },
    writers: NO_WRITERS,
    world,
    onEvent() {},
  });
  checker.start();
  for (let second = 0; second < 3; second++) {
    world.pass(1000);
    await until(() => world.timerCount > 0);
  }
  assert.deepEqual(await list(fixture, "/", { isRecursive: true }), ["/f", "/other"]);
  checker.stop();
  assert.equal(world.timerCount, 0);
  intents.pendingCount = 0;
  checker.start();
  world.pass(1000);
  await until(() => world.timerCount > 0);
  assert.deepEqual(await list(fixture, "/"), ["/other"]);
});

test("a time to live takes symbolic links, and leaves the files behind them", async () => {
  const fixture = createMaster();
  const { put, root: folder, fileSystem } = fixture;
  for (const path of ["data/inner/kept", "scratch/own"]) put(path);
  // The older file expires first, and its directory waits for a round after that.
  const earlier = new Date(Date.now() - 1000);
  utimesSync(`${folder}/scratch/own`, earlier, earlier);
  symlinkSync("../data", `${folder}/scratch/input`);
  symlinkSync("../data/inner/kept", `${folder}/scratch/file`);
  symlinkSync("data", `${folder}/current`);
  const wanted = { ...DELETE_IN_AN_HOUR, isRecursive: true };
  await list(fixture, "/", { isRecursive: true });
  for (const path of ["/scratch", "/current"])
    await fileSystem.setAttribute(root, at(path), wanted);
  for (const path of ["/scratch/input/inner", "/scratch/input/inner/kept", "/current/inner/kept"])
    assert.equal((await fileSystem.getStatus(root, at(path), STATUS)).ttlMs, -1, path);
  fixture.world.pass(Math.max(0, Date.now() - fixture.world.clock.wallMs()));
  await pass(fixture, 2 * HOUR_MS);
  await pass(fixture, 2000);
  assert.deepEqual(readdirSync(folder), ["data"]);
  assert.deepEqual(readdirSync(`${folder}/data/inner`), ["kept"]);
});
