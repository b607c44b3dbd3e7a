import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { isRockpoolError } from "../../../base/common/errors.ts";
import { ROOT_INODE_ID, sequenceOf } from "../../../base/common/ids.ts";
import { LocalUnderFileSystem } from "../../../ufs/local/local_ufs.ts";
import type { Call } from "../../model/api.ts";
import {
  ALICE,
  at,
  CREATE_FILE,
  callBy,
  createMasterFixture,
  type FakeWorld,
  ROOT_USER,
  STATUS,
  until,
} from "../../namespace/master_fixture.ts";
import { Proposer, SYSTEM } from "../proposer.ts";
import { createMaster as createWatched } from "../ufs_fixture.ts";
import { LEFT_MS, MUTE_MS, SILENT_MS } from "./lease_keeper.ts";

const folder = mkdtempSync(join(tmpdir(), "rockpool-writers-"));
after(() => rmSync(folder, { recursive: true, force: true }));
const COMPLETE = { ufsLengthBytes: null, isAsyncPersist: false, contentHash: "" };

function createMaster(name: string) {
  const root = join(folder, name);
  mkdirSync(root);
  return createMasterFixture({ ufs: new LocalUnderFileSystem(root), rootUfsUri: root });
}

const isRefused = (error: unknown) => isRockpoolError(error, "ALREADY_EXISTS");

test("the file of a killed client can be replaced after some time, a slowly written one never", async () => {
  const { fileSystem, world } = createMaster("killed");
  const writer: { leftMs: number | null } = { leftMs: null };
  const call = { ...callBy(ROOT_USER), client: writer };
  const other = { ...callBy(ROOT_USER), client: { leftMs: null } };
  const create = () => fileSystem.createFile(other, at("/f"), CREATE_FILE);
  const { id } = await fileSystem.createFile(call, at("/f"), CREATE_FILE);
  world.pass(10 * SILENT_MS);
  await assert.rejects(create(), isRefused, "its writer is there");
  writer.leftMs = world.clock.monotonicMs();
  world.pass(LEFT_MS - 1);
  await assert.rejects(create(), isRefused, "it may come back");
  world.pass(1);
  const stranger = fileSystem.createFile(callBy(ALICE), at("/f"), CREATE_FILE);
  await assert.rejects(stranger, (error) => isRockpoolError(error, "PERMISSION_DENIED"));
  // One of two concurrent calls succeeds.
  const outcomes = await Promise.allSettled([create(), create()]);
  assert.deepEqual(outcomes.map(({ status }) => status).sort(), ["fulfilled", "rejected"]);
  assert.notEqual((await fileSystem.getStatus(other, at("/f"), STATUS)).id, id);
  await fileSystem.completeFile(other, at("/f"), COMPLETE);
  world.pass(10 * SILENT_MS);
  await assert.rejects(create(), isRefused, "it is whole");
});

test("a reconnected client keeps its file, and after a change of leaders it is kept for a day", async () => {
  const first = createMaster("back");
  const gone = { leftMs: 0 };
  const back = { ...callBy(ROOT_USER), client: { leftMs: null } };
  const other = callBy(ROOT_USER);
  await first.fileSystem.createFile({ ...callBy(ROOT_USER), client: gone }, at("/f"), CREATE_FILE);
  await first.fileSystem.newBlockId(back, at("/f"));
  first.world.pass(SILENT_MS);
  await assert.rejects(first.fileSystem.createFile(other, at("/f"), CREATE_FILE), isRefused);
  const second = first.takeOver();
  second.world.pass(SILENT_MS - 1);
  await assert.rejects(second.fileSystem.createFile(other, at("/f"), CREATE_FILE), isRefused);
  const { id } = await second.fileSystem.getStatus(other, at("/f"), STATUS);
  await second.fileSystem.getStatus({ ...other, writtenFileId: id }, at("/f"), STATUS);
  second.world.pass(SILENT_MS - 1);
  await assert.rejects(second.fileSystem.createFile(other, at("/f"), CREATE_FILE), isRefused);
  second.world.pass(1);
  await second.fileSystem.createFile(other, at("/f"), CREATE_FILE);
});

test("only an overwrite takes the place of a killed client's file that hides an older one", async () => {
  const { fileSystem, world, root: store, put } = createWatched();
  put("f", "old");
  const writer = { ...callBy(ROOT_USER), client: { leftMs: 0 } };
  const options = { ...CREATE_FILE, isOverwrite: true, isAsyncPersist: true };
  await fileSystem.createFile(writer, at("/f"), options);
  world.pass(LEFT_MS);
  const other = callBy(ROOT_USER);
  await assert.rejects(fileSystem.createFile(other, at("/f"), CREATE_FILE), isRefused);
  await fileSystem.createFile(other, at("/f"), options);
  assert.equal(readFileSync(join(store, "f"), "utf8"), "old");
});

/** Advances the time, and waits for the master's check, at most a second later. */
async function pass(world: FakeWorld, ms: number): Promise<void> {
  world.pass(ms - 1000);
  await until(() => world.timerCount > 0);
  world.pass(1000);
  await until(() => world.timerCount > 0);
}

test("files of killed clients are removed after a day or a week, and those of connected ones never", async () => {
  const { fileSystem, blockNamespace, world, events, state } = createMaster("swept");
  const killed: { leftMs: number | null } = { leftMs: null };
  const writer = { ...callBy(ROOT_USER), client: killed };
  const slow = { ...callBy(ROOT_USER), client: { leftMs: null } };
  const create = (call: Call, path: string) => fileSystem.createFile(call, at(path), CREATE_FILE);
  await create(writer, "/empty");
  await create(writer, "/begun");
  await fileSystem.newBlockId(writer, at("/begun"));
  await create(writer, "/bytes");
  const blockId = await fileSystem.newBlockId(writer, at("/bytes"));
  await blockNamespace.commitBlock(blockId, 100);
  await create(writer, "/whole");
  await fileSystem.completeFile(writer, at("/whole"), COMPLETE);
  await create(slow, "/slow");
  await create(callBy(ROOT_USER), "/unseen");
  const telling = { ...CREATE_FILE, tellsOfWriting: true };
  await fileSystem.createFile(writer, at("/telling"), telling);
  await fileSystem.createFile(writer, at("/staged"), { ...telling, placement: "staged" });
  const names = () => state.view.children(ROOT_INODE_ID, null, 10).map(({ name }) => name);
  const told = () =>
    events.flatMap((event) => (event.kind === "abandonedRemoved" ? event.path : []));

  killed.leftMs = world.clock.monotonicMs();
  await pass(world, LEFT_MS - 1000);
  assert.deepEqual(told(), []);
  await pass(world, LEFT_MS);
  assert.deepEqual(told(), ["/staged"], "a named file is kept for a client that may come back");
  await pass(world, SILENT_MS);
  assert.deepEqual(told(), ["/staged", "/telling"], "others may fill a block without a call");
  await pass(world, MUTE_MS);
  assert.deepEqual(names(), ["slow", "whole"]);
  assert.deepEqual(told().slice(2), ["/empty", "/begun", "/bytes", "/unseen"]);
  await fileSystem.newBlockId(slow, at("/slow"));
});

test("a file that is completed or moved before its removal is applied stays", async () => {
  const { fileSystem, state, journal, world } = createMaster("late");
  const call = callBy(ROOT_USER);
  const { id } = await fileSystem.createFile(call, at("/f"), CREATE_FILE);
  const proposer = new Proposer(journal, state, world.clock);
  const removal = (path: string) =>
    proposer.propose(SYSTEM, { kind: "removeAbandoned", ended: [{ id, path: at(path) }] });
  await removal("/elsewhere");
  await fileSystem.completeFile(call, at("/f"), COMPLETE);
  await removal("/f");
  assert.equal((await fileSystem.getStatus(call, at("/f"), STATUS)).id, id);
});

for (const namesId of [true, false])
  test(`only a writer that names its file keeps a part of it cached: ${namesId}`, async () => {
    const { fileSystem, blockNamespace } = createMaster(`partly-${namesId}`);
    const connection = { ...callBy(ROOT_USER), client: { leftMs: null } };
    const path = at("/f");
    const { id } = await fileSystem.createFile(connection, path, {
      ...CREATE_FILE,
      tellsOfWriting: namesId,
    });
    const call = namesId ? { ...connection, writtenFileId: id } : connection;
    await blockNamespace.commitBlock(await fileSystem.newBlockId(call, path), 100);
    await fileSystem.newBlockId(call, path);
    writeFileSync(join(folder, `partly-${namesId}`, "f"), Buffer.alloc(330));
    await fileSystem.completeFile(call, path, { ...COMPLETE, ufsLengthBytes: 330 });
    assert.equal((await fileSystem.getStatus(connection, path, STATUS)).id === id, namesId);
  });

for (const ask of ["newBlockId", "completeFile"] as const)
  test(`${ask} by path does not reach a file that replaces the caller's at that moment`, async () => {
    const { fileSystem, journal } = createMaster(`same-moment-${ask}`);
    const connection = (peer: string) => ({ ...callBy(ROOT_USER), peer });
    const [first, second] = [connection("a:1"), connection("a:2")];
    const path = at("/f");
    await fileSystem.createFile(first, path, CREATE_FILE);
    const propose = journal.propose.bind(journal);
    const asked = new Promise((resolve) => {
      journal.propose = (...overwrite) => {
        journal.propose = propose;
        resolve(fileSystem[ask](first, path, COMPLETE));
        return propose(...overwrite);
      };
    });
    await Promise.all([
      assert.rejects(asked, (error) => isRockpoolError(error, "NOT_FOUND")),
      fileSystem.createFile(second, path, { ...CREATE_FILE, isOverwrite: true }),
    ]);
    assert.equal(sequenceOf(await fileSystem.newBlockId(second, path)), 0);
  });

test("a process may write a new file of an old name by another connection", async () => {
  const { fileSystem } = createMaster("connections");
  const [one, other] = [0, 1].map((port) => ({ ...callBy(ROOT_USER), peer: `a:${port}` }));
  assert.ok(one !== undefined && other !== undefined);
  await fileSystem.createFile(one, at("/f"), CREATE_FILE);
  await fileSystem.completeFile(other, at("/f"), COMPLETE);
  await fileSystem.createFile(other, at("/f"), { ...CREATE_FILE, isOverwrite: true });
  await fileSystem.newBlockId(one, at("/f"));
});
