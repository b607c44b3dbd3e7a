import assert from "node:assert/strict";
import { test } from "node:test";
import { fileIdOfBlock } from "../../../base/common/ids.ts";
import { at, CREATE_FILE, STATUS } from "../../namespace/master_fixture.ts";
import { COMPLETE, createMaster, REMOVE, rejects, root } from "../ufs_fixture.ts";
import { SILENT_MS } from "./lease_keeper.ts";

const PATH = at("/d/f");
const OVERWRITE = { ...CREATE_FILE, isOverwrite: true };
const from = (peer: string, low?: bigint) => ({
  ...root,
  peer,
  operationId: low === undefined ? null : { high: 0n, low },
});

for (const how of ["overwritten", "deleted with its directory"])
  test(`a writer whose file was ${how} stays out of the next one, also after a failover`, async () => {
    const first = createMaster();
    await first.fileSystem.createFile(from("a:1"), PATH, CREATE_FILE);
    if (how !== "overwritten") await first.fileSystem.remove(root, at("/d"), REMOVE);
    const { id } = await first.fileSystem.createFile(from("b:1"), PATH, OVERWRITE);
    await rejects(first.fileSystem.newBlockId(from("a:1"), PATH), "NOT_FOUND");
    const { fileSystem } = first.takeOver();
    await rejects(fileSystem.newBlockId(from("a:2"), PATH), "NOT_FOUND");
    await rejects(fileSystem.completeFile(from("a:2"), PATH, COMPLETE), "NOT_FOUND");
    assert.equal(fileIdOfBlock(await fileSystem.newBlockId(from("b:2"), PATH)), id);
    await fileSystem.completeFile(from("b:2"), PATH, COMPLETE);
  });

test("of two writers on one host, a new connection is refused unless it repeats its create's id", async () => {
  const { fileSystem } = createMaster();
  await fileSystem.createFile(from("a:1", 1n), PATH, CREATE_FILE);
  await fileSystem.createFile(from("a:2", 2n), PATH, OVERWRITE);
  await rejects(fileSystem.newBlockId(from("a:3"), PATH), "NOT_FOUND", /cannot tell/);
  await fileSystem.newBlockId(from("a:2"), PATH);
  const complete = (low: bigint) =>
    fileSystem.completeFile(from("a:3"), PATH, { ...COMPLETE, createOperation: { high: 0n, low } });
  await rejects(complete(1n), "NOT_FOUND");
  await complete(2n);
});

test("a retried completion leaves the path's next writer alone", async () => {
  const { fileSystem } = createMaster();
  await fileSystem.createFile(from("a:1"), PATH, CREATE_FILE);
  await fileSystem.completeFile(from("a:1", 1n), PATH, COMPLETE);
  await fileSystem.createFile(from("b:1"), PATH, OVERWRITE);
  await fileSystem.completeFile(from("a:1", 1n), PATH, COMPLETE);
  await fileSystem.newBlockId(from("b:1"), PATH);
});

test("calls by path never reach a file that is written by its id", async () => {
  const first = createMaster();
  await first.fileSystem.createFile(from("a:1"), PATH, { ...CREATE_FILE, tellsOfWriting: true });
  const { fileSystem } = first.takeOver();
  await rejects(fileSystem.newBlockId(from("a:1"), PATH), "NOT_FOUND");
  await rejects(fileSystem.completeFile(from("a:1"), PATH, COMPLETE), "NOT_FOUND");
});

test("the only lease at a path is not lent to another host, nor for another create", async () => {
  const { fileSystem } = createMaster();
  await fileSystem.createFile({ ...from("a:1", 1n), client: { leftMs: null } }, PATH, CREATE_FILE);
  await rejects(fileSystem.newBlockId(from("b:1"), PATH), "NOT_FOUND");
  const other = { ...COMPLETE, createOperation: { high: 0n, low: 2n } };
  await rejects(fileSystem.completeFile(from("a:2"), PATH, other), "NOT_FOUND");
  await fileSystem.completeFile(from("a:2"), PATH, COMPLETE);
});

for (const host of ["a", "b"])
  for (const event of ["a failover two days later", "both have reconnected", "a third was refused"])
    test(`a displaced writer stays out of the file of host ${host} after ${event}`, async () => {
      const first = createMaster();
      const connection = { leftMs: first.world.clock.monotonicMs() };
      await first.fileSystem.createFile({ ...from("a:1"), client: connection }, PATH, CREATE_FILE);
      const client = event.startsWith("both") ? connection : { leftMs: null };
      await first.fileSystem.createFile({ ...from(`${host}:2`), client }, PATH, OVERWRITE);
      let { fileSystem } = first;
      if (event.includes("third"))
        await rejects(fileSystem.createFile(from("a:3"), PATH, CREATE_FILE), "ALREADY_EXISTS");
      if (event.includes("failover")) {
        first.world.pass(2 * SILENT_MS);
        await new Promise(setImmediate);
        ({ fileSystem } = first.takeOver());
      }
      await rejects(fileSystem.newBlockId(from("a:4"), PATH), "NOT_FOUND");
      await rejects(fileSystem.completeFile(from("a:4"), PATH, COMPLETE), "NOT_FOUND");
      assert.equal((await fileSystem.getStatus(root, PATH, STATUS)).isCompleted, false);
    });
