import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { type FileLock, TO_END } from "../../../base/common/file_lock.ts";
import type { BlockId, InodeId } from "../../../base/common/ids.ts";
import type { Call } from "../../model/api.ts";
import { decodeEntry, encodeEntry } from "../../model/command.ts";
import { type Guard, locksRow, sessionRow } from "../../model/session.ts";
import {
  ALICE,
  at,
  CREATE_FILE,
  callBy,
  type MasterFixture,
  ROOT_USER,
  STATUS,
  until,
} from "../../namespace/master_fixture.ts";
import { createMaster, persistNext, REMOVE, root } from "../ufs_fixture.ts";
import { CACHE_LEASE_MS } from "./cache_leases.ts";

const [A, B] = [11n, 22n];
const FILE = at("/d/f");

const guarded = (guard: Partial<Guard>): Call =>
  callBy({ guard: { sessionId: null, nodes: [], ...guard }, ...ROOT_USER });

function lockOf(sessionId: bigint, type: FileLock["type"] = "exclusive"): FileLock {
  return { sessionId, type, owner: 1n, family: "posix", startBytes: 0, endBytes: TO_END, pid: 7 };
}

async function write({ fileSystem, blockNamespace }: MasterFixture) {
  const { id } = await fileSystem.createFile(root, FILE, {
    ...CREATE_FILE,
    mode: 0o600,
    isOverwrite: true,
    tellsOfWriting: true,
  });
  const writer = { writtenFileId: id, ...root };
  const blockId = await fileSystem.newBlockId(writer, FILE);
  await blockNamespace.commitBlock(blockId, 1);
  await fileSystem.completeFile(writer, FILE, {
    ufsLengthBytes: null,
    isAsyncPersist: false,
    contentHash: "",
  });
  return { id, blockId };
}

async function start() {
  const master = createMaster();
  const file = await write(master);
  for (const sessionId of [A, B])
    await master.sessions.open(root, { sessionId, label: "host", timeoutMs: 10_000 });
  return { master, ...file };
}

/** Takes the recalls, and confirms them. */
async function beat({ sessions }: MasterFixture, sessionId: bigint, openBlocks: BlockId[] = []) {
  const request = { sessionId, wantsLease: true, waits: false, openBlocks };
  const { term, sequence, recalledPaths } = await sessions.heartbeat({
    term: -1,
    sequence: 0,
    ...request,
  });
  await sessions.heartbeat({ term, sequence, ...request });
  return recalledPaths;
}

async function passSeconds({ world }: MasterFixture, count: number, each: () => Promise<unknown>) {
  for (let second = 0; second < count; second++) {
    await each();
    world.pass(1000);
    await turn();
  }
}

/** Renames the file's directory, and resolves when that is applied. */
async function beginRename({ fileSystem, state }: MasterFixture) {
  const done = fileSystem.rename(root, at("/d"), at("/e"), { isOverwrite: false });
  await until(() => state.view.walk(at("/e")).missing.length === 0);
  const isAcknowledged = await Promise.race([done.then(() => true), turn(false)]);
  return { done, isAcknowledged };
}

test("an identity survives a rewrite and a rename, and guards calls by path", async () => {
  const { master, id } = await start();
  const { fileSystem, sessions } = master;
  await write(master);
  const asFile = guarded({ nodes: [{ path: FILE, nodeId: id }] });
  assert.notEqual((await fileSystem.getStatus(asFile, FILE, STATUS)).id, id);
  await fileSystem.rename(asFile, FILE, at("/moved"), { isOverwrite: false });
  await write(master);
  await assert.rejects(fileSystem.remove(asFile, FILE, REMOVE), { reason: "NODE_MOVED" });
  assert.equal(await sessions.pathOfNode(root, id), "/moved");
  await fileSystem.remove(root, at("/moved"), REMOVE);
  await assert.rejects(sessions.pathOfNode(root, id), { status: "NOT_FOUND" });
});

test("a lock survives a failover, and ends with its session, which fences its holder", async () => {
  const { master: first, id } = await start();
  await first.sessions.setLock(root, id, lockOf(A));
  await passSeconds(first, 9, () => beat(first, B));
  const master = first.takeOver();
  await passSeconds(master, 9, () => beat(master, B));
  await assert.rejects(master.sessions.setLock(root, id, lockOf(B, "shared")), {
    reason: "LOCKED",
  });
  await passSeconds(master, 2, () => beat(master, B));
  await master.sessions.setLock(root, id, lockOf(B));
  const ended = { reason: "SESSION_ENDED" };
  await assert.rejects(master.fileSystem.remove(guarded({ sessionId: A }), FILE, REMOVE), ended);
  await assert.rejects(beat(master, A), ended);
  await master.fileSystem.remove(guarded({ sessionId: B }), FILE, REMOVE);
});

test("a lock needs access to its file, and keeps that from being evicted", async () => {
  const { master, id } = await start();
  await assert.rejects(master.sessions.setLock(callBy(ALICE), id, lockOf(A)), {
    status: "PERMISSION_DENIED",
  });
  await master.sessions.setLock(root, id, lockOf(A));
  await master.fileSystem.scheduleAsyncPersistence(root, FILE);
  await persistNext(master, "x");
  await assert.rejects(
    master.fileSystem.remove(root, at("/d"), { ...REMOVE, isAlluxioOnly: true }),
    /locks of \/d\/f/,
  );
});

for (const end of ["confirmation", "lease"])
  test(`a change of a cached path is acknowledged only after the ${end}`, async () => {
    const { master } = await start();
    for (const session of [A, B]) await beat(master, session);
    await master.fileSystem.getStatus(root, FILE, {
      watch: { sessionId: A, durationMs: 1000 },
      ...STATUS,
    });
    await master.fileSystem.createFile(root, at("/d/unrelated"), CREATE_FILE);
    const { done, isAcknowledged } = await beginRename(master);
    assert.equal(isAcknowledged, false);
    if (end === "lease") master.world.pass(CACHE_LEASE_MS);
    else assert.deepEqual(await beat(master, A), ["/d"]);
    await done;
    assert.deepEqual(await beat(master, A), end === "lease" ? ["/d"] : []);
  });

test("a new leader recalls all caches before it acknowledges a change", async () => {
  const master = (await start()).master.takeOver();
  const { done, isAcknowledged } = await beginRename(master);
  assert.equal(isAcknowledged, false);
  for (const session of [A, B]) assert.deepEqual(await beat(master, session), ["/"]);
  await done;
});

test("a removed block is kept until no session reports it, without a journal entry", async () => {
  const { master: first, blockId } = await start();
  await first.fileSystem.remove(root, FILE, REMOVE);
  assert.ok(first.sessions.mayBeOpen(blockId), "a report may be on its way");
  const master = first.takeOver();
  assert.ok(master.sessions.mayBeOpen(blockId), "nobody has reported to this leader");
  await beat(master, B);
  const retried = { term: -1, sequence: 0, wantsLease: false, waits: false, openBlocks: [] };
  await master.sessions.heartbeat({ sessionId: A, ...retried });
  assert.ok(master.sessions.mayBeOpen(blockId), "that report may be older than the open");
  const entryCount = master.journal.log.length;
  await passSeconds(master, 6, () => beat(master, A, [blockId]));
  assert.ok(master.sessions.mayBeOpen(blockId));
  await beat(master, A);
  assert.deepEqual(
    [master.sessions.mayBeOpen(blockId), master.journal.log.length],
    [false, entryCount],
  );
});

test("entries and rows keep their format", () => {
  const nodeId = 5n as InodeId;
  const session = { label: "host", timeoutMs: 3000 };
  const guard = { sessionId: A, nodes: [{ path: FILE, nodeId }] };
  const commands = [
    { kind: "openSession", sessionId: A, ...session },
    { kind: "setLock", nodeId, lock: lockOf(A) },
    { kind: "endSession", sessionId: A },
  ] as const;
  const entries = commands.map((command) => ({
    timeMs: 1,
    operationId: null,
    principal: ALICE,
    command,
    guard,
  }));
  const encoded = entries.map(encodeEntry);
  assert.deepEqual(encoded.map(decodeEntry), entries);
  const rows = [sessionRow.encode({ user: "alice", ...session }), locksRow.encode([lockOf(A)])];
  const lines = [...encoded, ...rows].map((bytes) => `${Buffer.from(bytes).toString("hex")}\n`);
  assert.equal(lines.join(""), readFileSync("test/fixtures/sessions-v1.hex", "utf8"));
});

test("a change recalls its name, and a burst of changes all pages", async () => {
  const { master } = await start();
  const { fileSystem, world } = master;
  for (let name = 1000; name < 2000; name++) master.put(`set/${name}`);
  const page = { watch: { sessionId: A, durationMs: 600_000 }, startAfter: "" };
  await fileSystem.leaseDirectory(root, at("/set"), { ...page, purpose: "listing" });
  await fileSystem.leaseDirectory(root, at("/set"), { ...page, purpose: "renewal" });
  await beat(master, A);
  const recallsOf = async (change: () => Promise<unknown>) => {
    world.pass(CACHE_LEASE_MS);
    await change();
    return beat(master, A);
  };
  const create = (name: string) => fileSystem.createFile(root, at(`/set/${name}`), CREATE_FILE);
  const unload = (name: number) =>
    fileSystem.remove(root, at(`/set/${name}`), { ...REMOVE, isAlluxioOnly: true });
  assert.deepEqual(await recallsOf(() => create("a")), ["/set/./."]);
  assert.deepEqual(await recallsOf(() => create("b")), []);
  for (let name = 1001; name < 1064; name++)
    assert.deepEqual(await recallsOf(() => unload(name)), [`/set/./${name}`]);
  assert.deepEqual(await recallsOf(() => unload(1064)), ["/set/."]);
});
