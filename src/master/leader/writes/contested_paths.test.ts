import assert from "node:assert/strict";
import { test } from "node:test";
import { fileIdOfBlock } from "../../../common/ids.ts";
import type { Call, FileSystemMaster } from "../../model/api.ts";
import { at, CREATE_FILE, STATUS } from "../../namespace/master_fixture.ts";
import { COMPLETE, createMaster, REMOVE, rejects, root } from "../ufs_fixture.ts";
import { FORMER_MS } from "./open_paths.ts";

const PATH = at("/d/f");
const OVERWRITE = { ...CREATE_FILE, isOverwrite: true };
const connection = () => ({ ...root, client: { leftMs: null as number | null } });

async function assertWrites(fileSystem: FileSystemMaster, call: Call, id: bigint): Promise<void> {
  assert.equal(fileIdOfBlock(await fileSystem.newBlockId(call, PATH)), id);
}

const DISPLACING: Record<string, (fileSystem: FileSystemMaster) => Promise<void>> = {
  overwritten: async () => {},
  removed: (fileSystem) => fileSystem.remove(root, PATH, REMOVE),
  "renamed over": async (fileSystem) => {
    await fileSystem.createFile(root, at("/g"), CREATE_FILE);
    await fileSystem.completeFile(root, at("/g"), COMPLETE);
    await fileSystem.rename(root, at("/g"), PATH, { isOverwrite: true });
  },
  moved: (fileSystem) => fileSystem.rename(root, PATH, at("/g"), { isOverwrite: false }),
};

for (const [how, displace] of Object.entries(DISPLACING))
  for (const news of ["connection", "leader"])
    test(`a writer with a new ${news} whose file was ${how} is kept from the next one`, async () => {
      const first = createMaster();
      await first.fileSystem.createFile(connection(), PATH, CREATE_FILE);
      const { fileSystem } = news === "leader" ? first.takeOver() : first;
      await displace(fileSystem);
      const second = connection();
      const { id } = await fileSystem.createFile(second, PATH, OVERWRITE);
      await rejects(fileSystem.newBlockId(connection(), PATH), "NOT_FOUND");
      await rejects(fileSystem.completeFile(connection(), PATH, COMPLETE), "NOT_FOUND");
      await assertWrites(fileSystem, second, id);
    });

test("the file after a refusal takes calls of all connections", async () => {
  const { fileSystem } = createMaster();
  const create = () => fileSystem.createFile(connection(), PATH, OVERWRITE);
  await create();
  await fileSystem.completeFile(connection(), PATH, COMPLETE);
  await assertWrites(fileSystem, connection(), (await create()).id);
  await create();
  await rejects(fileSystem.newBlockId(connection(), PATH), "NOT_FOUND");
  await assertWrites(fileSystem, connection(), (await create()).id);
});

test("the writer of a contested path goes on after its connection has ended", async () => {
  const { fileSystem } = createMaster();
  await fileSystem.createFile(connection(), PATH, CREATE_FILE);
  const second = connection();
  const { id } = await fileSystem.createFile(second, PATH, OVERWRITE);
  second.client.leftMs = 0;
  await assertWrites(fileSystem, connection(), id);
});

test("connections that have completed each other's files count as one process", async () => {
  const { fileSystem } = createMaster();
  const [one, other] = [connection(), connection()];
  await fileSystem.createFile(one, at("/g"), CREATE_FILE);
  await fileSystem.completeFile(other, at("/g"), COMPLETE);
  await fileSystem.createFile(one, PATH, CREATE_FILE);
  const { id } = await fileSystem.createFile(other, PATH, OVERWRITE);
  await rejects(fileSystem.newBlockId(one, PATH), "NOT_FOUND");
  await fileSystem.createFile(other, at("/h"), CREATE_FILE);
  await fileSystem.completeFile(one, at("/h"), COMPLETE);
  await assertWrites(fileSystem, one, id);
  await rejects(fileSystem.newBlockId(connection(), PATH), "NOT_FOUND");
});

/** A new leader of a file that has got a block, at a path where another one may be left open. */
async function inherited(isContested: boolean) {
  const { fileSystem, blockNamespace, journal } = createMaster();
  await fileSystem.createFile(connection(), PATH, CREATE_FILE);
  if (!isContested) await fileSystem.completeFile(root, PATH, COMPLETE);
  await fileSystem.rename(root, at("/d"), at("/moved"), { isOverwrite: false });
  const creator = connection();
  await fileSystem.createFile(creator, PATH, CREATE_FILE);
  const first = await fileSystem.newBlockId(creator, PATH);
  journal.lose();
  journal.gain();
  const commit = (id = first) => blockNamespace.commitBlock(id, CREATE_FILE.blockSizeBytes);
  const complete = (call: Call) => fileSystem.completeFile(call, PATH, COMPLETE);
  const length = async () => (await fileSystem.getStatus(root, PATH, STATUS)).lengthBytes;
  return { fileSystem, commit, complete, length };
}

test("a new leader lets the only writer of a contested file go on, but nobody complete it early", async () => {
  const { fileSystem, commit, complete, length } = await inherited(true);
  await rejects(complete(connection()), "NOT_FOUND");
  const writer = connection();
  await commit(await fileSystem.newBlockId(writer, PATH));
  await commit();
  await complete(writer);
  assert.equal(await length(), 200);
});

test("a new leader completes no contested file for which two processes have called", async () => {
  const { fileSystem, commit, complete } = await inherited(true);
  const [former, writer] = [connection(), connection()];
  await commit(await fileSystem.newBlockId(former, PATH));
  await rejects(complete(former), "NOT_FOUND");
  former.client.leftMs = 0;
  await commit();
  await rejects(complete(writer), "NOT_FOUND");
  await rejects(complete(former), "NOT_FOUND");
  await assertWrites(fileSystem, writer, (await fileSystem.createFile(writer, PATH, OVERWRITE)).id);
});

test("a new leader takes any connection, and lost numbers, for a file that is not contested", async () => {
  const { fileSystem, commit, complete, length } = await inherited(false);
  await commit(await fileSystem.newBlockId(connection(), PATH));
  await complete(connection());
  assert.equal(await length(), 100);
});

test("a new leader knows a file that has left its path with a directory", async () => {
  const { fileSystem, journal } = createMaster();
  await fileSystem.createFile(connection(), PATH, CREATE_FILE);
  await fileSystem.remove(root, at("/d"), REMOVE);
  journal.lose();
  journal.gain();
  const second = connection();
  const { id } = await fileSystem.createFile(second, PATH, CREATE_FILE);
  await rejects(fileSystem.newBlockId(connection(), PATH), "NOT_FOUND");
  await assertWrites(fileSystem, second, id);
});

for (const isOver of [false, true])
  test(`a new leader reckons with a former writer beyond the next file, for a day (over: ${isOver})`, async () => {
    const { fileSystem, journal, world } = createMaster();
    await fileSystem.createFile(connection(), PATH, CREATE_FILE);
    const second = connection();
    await fileSystem.createFile(second, PATH, OVERWRITE);
    await fileSystem.completeFile(second, PATH, COMPLETE);
    world.pass(isOver ? FORMER_MS : FORMER_MS - 1);
    await fileSystem.createFile(second, PATH, OVERWRITE);
    journal.lose();
    journal.gain();
    await fileSystem.newBlockId(connection(), PATH);
    const next = fileSystem.newBlockId(connection(), PATH);
    await (isOver ? next : rejects(next, "NOT_FOUND"));
  });
