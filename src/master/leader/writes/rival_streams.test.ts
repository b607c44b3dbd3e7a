import assert from "node:assert/strict";
import { test } from "node:test";
import { at, CREATE_FILE, createMasterFixture, STATUS } from "../../namespace/master_fixture.ts";
import { COMPLETE, createMaster, REMOVE, rejects, root } from "../ufs_fixture.ts";

const PATH = at("/d/f");
const from = (peer: string) => ({ ...root, peer });
const CACHED = { ...CREATE_FILE, isOverwrite: true, firstBlock: "kept" } as const;
const SECOND = ["FAILED_PRECONDITION", /another stream open/] as const;

function masterWith(isFirstOpen: boolean) {
  const { ufs, root: rootUfsUri } = createMaster();
  return createMasterFixture({ ufs, rootUfsUri, findBlock: async () => isFirstOpen });
}

/** One process has opened the path twice, and each stream has a block. */
async function twoStreams(isFirstOpen: boolean) {
  const master = masterWith(isFirstOpen);
  const call = from("a:1");
  const open = async () => {
    await master.fileSystem.createFile(call, PATH, CACHED);
    return master.fileSystem.newBlockId(call, PATH);
  };
  const [firstId, secondId] = [await open(), await open()];
  const complete = () => master.fileSystem.completeFile(call, PATH, COMPLETE);
  return { ...master, firstId, secondId, complete };
}

test("a process whose write has failed can write the path again", async () => {
  const { fileSystem, blockNamespace, firstId, secondId, complete } = await twoStreams(false);
  await rejects(blockNamespace.commitBlock(firstId, 3), "NOT_FOUND");
  await blockNamespace.commitBlock(secondId, 5);
  await complete();
  assert.equal((await fileSystem.getStatus(root, PATH, STATUS)).lengthBytes, 5);
});

test("a file is not published while an earlier stream of its process is open", async () => {
  const { fileSystem, blockNamespace, secondId, complete } = await twoStreams(true);
  await blockNamespace.commitBlock(secondId, 5);
  await rejects(complete(), ...SECOND);
  await rejects(fileSystem.getStatus(root, PATH, STATUS), "NOT_FOUND");
});

test("a file is not published if an earlier stream may have committed one of its blocks", async () => {
  const { blockNamespace, firstId, secondId, complete } = await twoStreams(false);
  await blockNamespace.commitBlock(secondId, 5);
  await rejects(blockNamespace.commitBlock(firstId, 3), "NOT_FOUND");
  await rejects(complete(), "NOT_FOUND");
});

test("a process gets no second stream while its first one has no block, even if that was deleted", async () => {
  const { fileSystem } = createMaster();
  const call = from("a:1");
  await fileSystem.createFile(call, PATH, CACHED);
  await rejects(fileSystem.createFile(call, PATH, CREATE_FILE), "ALREADY_EXISTS");
  await rejects(fileSystem.createFile(call, PATH, CACHED), ...SECOND);
  await fileSystem.remove(root, PATH, REMOVE);
  await rejects(fileSystem.createFile(call, PATH, CACHED), ...SECOND);
  await rejects(fileSystem.completeFile(call, PATH, COMPLETE), "NOT_FOUND");
  await fileSystem.createFile(call, PATH, CACHED);
  await fileSystem.createFile(from("a:2"), PATH, CACHED);
});

test("of two concurrent creates of one process, at most one gets a stream", async () => {
  const { fileSystem } = createMaster();
  const creates = [1, 2].map(() => fileSystem.createFile(from("a:1"), PATH, CACHED));
  const streams = (await Promise.allSettled(creates)).filter((one) => one.status === "fulfilled");
  assert.ok(streams.length <= 1);
});

test("a log that is renamed while it is open must be closed before its process opens the next", async () => {
  const { fileSystem, blockNamespace } = masterWith(true);
  const call = from("a:1");
  await fileSystem.createFile(call, PATH, CACHED);
  const blockId = await fileSystem.newBlockId(call, PATH);
  await fileSystem.rename(root, PATH, at("/old"), { isOverwrite: false });
  await rejects(fileSystem.createFile(call, PATH, CACHED), ...SECOND);
  await blockNamespace.commitBlock(blockId, 3);
  await fileSystem.completeFile(call, PATH, COMPLETE);
  assert.equal((await fileSystem.getStatus(root, at("/old"), STATUS)).lengthBytes, 3);
  await fileSystem.createFile(call, PATH, CACHED);
});

test("a process can write a path again whose failed file was renamed", async () => {
  const { fileSystem } = masterWith(false);
  const call = from("a:1");
  await fileSystem.createFile(call, PATH, CACHED);
  await fileSystem.newBlockId(call, PATH);
  await fileSystem.rename(root, at("/d"), at("/failed"), { isOverwrite: false });
  await fileSystem.createFile(call, PATH, CACHED);
  await fileSystem.completeFile(call, PATH, COMPLETE);
  assert.equal((await fileSystem.getStatus(root, PATH, STATUS)).isCompleted, true);
});

const FIRST = { high: 0n, low: 1n };

/** One host has opened the path by two connections. @param isReconnected the first has ended */
async function twoConnections(isReconnected: boolean, isFirstOpen: boolean) {
  const master = masterWith(isFirstOpen);
  const connection: { leftMs: number | null } = { leftMs: null };
  const first = { ...from("a:1"), client: connection };
  const second = { ...from("a:2"), client: { leftMs: null } };
  await master.fileSystem.createFile({ ...first, operationId: FIRST }, PATH, CACHED);
  if (isFirstOpen) await master.fileSystem.newBlockId(first, PATH);
  if (isReconnected) connection.leftMs = 0;
  await master.fileSystem.createFile(second, PATH, CACHED);
  await master.blockNamespace.commitBlock(await master.fileSystem.newBlockId(second, PATH), 5);
  const complete = () => master.fileSystem.completeFile(second, PATH, COMPLETE);
  return { ...master, complete, ofFirst: isReconnected ? second : first };
}

test("an open stream counts after its process has reconnected, and not for another process", async () => {
  await rejects((await twoConnections(true, true)).complete(), ...SECOND);
  await (await twoConnections(false, true)).complete();
});

test("a stream without a block before a reconnect keeps the next file from being published", async () => {
  for (const isReconnected of [true, false]) {
    const { fileSystem, complete, ofFirst } = await twoConnections(isReconnected, false);
    const closed = fileSystem.completeFile(ofFirst, PATH, { ...COMPLETE, createOperation: FIRST });
    await rejects(closed, "NOT_FOUND");
    await (isReconnected ? rejects(complete(), "NOT_FOUND") : complete());
  }
});

test("a process can write the path that a crashed one of its host has left open", async () => {
  await (await twoConnections(true, false)).complete();
});
