import assert from "node:assert/strict";
import { rmSync, utimesSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { RockpoolError } from "../../../common/errors.ts";
import { at, CREATE_FILE, STATUS, until } from "../../namespace/master_fixture.ts";
import { COMPLETE, createMaster, rejects, root } from "../ufs_fixture.ts";

const THROUGH = { ...COMPLETE, ufsLengthBytes: 5 };

function createLocalMaster() {
  const fixture = createMaster();
  const { ufs, world } = fixture;
  Object.assign(ufs, { type: "local" });
  const status = ufs.status.bind(ufs);
  let runningCount = 0;
  ufs.status = async (path) => {
    runningCount += 1;
    try {
      return await status(path);
    } finally {
      runningCount -= 1;
    }
  };
  /** Lets time pass until the work has ended, but none while the store is asked. */
  const ended = async (work: Promise<unknown>) => {
    let isOver = false;
    const end = () => {
      isOver = true;
    };
    void work.then(end, end);
    await until(() => {
      if (runningCount === 0) world.pass(100);
      return isOver;
    });
    await work;
  };
  const complete = (path: string, contentHash = "") =>
    fixture.fileSystem.completeFile(root, at(path), { ...THROUGH, contentHash });
  const write = async (path: string) => {
    await fixture.fileSystem.createFile(root, at(path), CREATE_FILE);
  };
  return { ...fixture, complete, write, ended };
}

test("a file that its worker wrote to a folder of its own host is not completed", async () => {
  const fixture = createLocalMaster();
  const { complete, write, ended, put, fileSystem, journal } = fixture;
  await write("/d/f");
  const entries = journal.log.length;
  const completed = complete("/d/f", `${Date.now()}-5-1`);
  await rejects(ended(completed), "FAILED_PRECONDITION", /do not find .*\/d\/f/);
  assert.equal(journal.log.length, entries);
  put("d/f", "12345");
  await complete("/d/f");
  const { persistence, lengthBytes } = await fileSystem.getStatus(root, at("/d/f"), STATUS);
  assert.deepEqual([persistence, lengthBytes], ["PERSISTED", 5]);
});

test("a file that appears late is waited for, and a store that cannot tell is trusted", async () => {
  const fixture = createLocalMaster();
  const { complete, write, ended, put, ufs, fileSystem } = fixture;
  await write("/late");
  const asked = () => ufs.calls.filter((call) => call.endsWith("/late")).length;
  const before = asked();
  const completed = complete("/late", `${Date.now() + 3_600_000}-5-1`);
  await until(() => asked() > before);
  put("late", "12345");
  await ended(completed);
  await write("/hidden");
  ufs.before = () => {
    throw new RockpoolError("PERMISSION_DENIED", "The masters may not look there");
  };
  await complete("/hidden");
  for (const path of ["/late", "/hidden"]) {
    const { persistence } = await fileSystem.getStatus(root, at(path), STATUS);
    assert.equal(persistence, "PERSISTED");
  }
});

test("a repeated completion of a file that is gone from its store gets the usual answer", async () => {
  const { complete, write, put, root: folder } = createLocalMaster();
  await write("/f");
  put("f", "12345");
  await complete("/f");
  rmSync(join(folder, "f"));
  await rejects(complete("/f"), "ALREADY_EXISTS");
});

test("a file that only a worker sees is not completed, although others change its folder", async () => {
  const { complete, write, ended, put, world, root: folder, seenByWorkers } = createLocalMaster();
  put("busy/other");
  await write("/busy/f");
  const nowMs = world.clock.wallMs();
  utimesSync(join(folder, "busy"), nowMs / 1000 + 5, nowMs / 1000 + 5);
  const file = join(folder, "busy/f");
  seenByWorkers.add(file);
  for (const contentHash of [`${nowMs}-5-1`, ""])
    await rejects(ended(complete("/busy/f", contentHash)), "FAILED_PRECONDITION", /do not find/);
  seenByWorkers.delete(file);
  await complete("/busy/f", `${nowMs}-5-1`);
});

test("a write that failed on a file of others is not blamed on the shared folder", async () => {
  const { complete, write, ended, put, root: folder, seenByWorkers } = createLocalMaster();
  await write("/f");
  put("f", "of others");
  seenByWorkers.add(join(folder, "f"));
  await rejects(ended(complete("/f", "")), "FAILED_PRECONDITION", /with the 5 bytes/);
});

test("a file that others take as soon as it appears is completed, if its folder has changed", async () => {
  const { complete, write, ended, put, world, root: folder } = createLocalMaster();
  put("drop/other");
  const drop = join(folder, "drop");
  const changeAt = (ms: number) => utimesSync(drop, ms / 1000, ms / 1000);
  const createdMs = world.clock.wallMs();
  for (const name of ["a", "b"]) await write(`/drop/${name}`);
  changeAt(createdMs + 5500);
  await rejects(ended(complete("/drop/a", `${createdMs + 5501}.5-5-1`)), "FAILED_PRECONDITION");
  await complete("/drop/a", `${createdMs + 5500}.5-5-1`);
  changeAt(createdMs + 4000); // the file server keeps no fractions of its seconds
  await complete("/drop/b", `${createdMs + 5500}.5-5-1`);
});

for (const type of ["local", "s3"])
  test(`a file whose write to a ${type} store has failed is not completed`, async () => {
    const { complete, write, ended, put, ufs, fileSystem } = createLocalMaster();
    Object.assign(ufs, { type });
    await write("/d/f");
    const refused = () => rejects(ended(complete("/d/f")), "FAILED_PRECONDITION", /the 5 bytes/);
    put("d/other"); // the folder changes with the worker's temporary file
    await refused();
    put("d/f", "of others");
    await refused();
    const { before } = ufs;
    ufs.before = () => {
      throw new RockpoolError("UNAVAILABLE", "The store is away");
    };
    await rejects(ended(complete("/d/f")), "UNAVAILABLE");
    ufs.before = before;
    assert.equal((await fileSystem.getStatus(root, at("/d/f"), STATUS)).isCompleted, false);
    put("d/f", "12345");
    await complete("/d/f");
  });

test("a file stays the same one although its worker's host sees another inode number", async () => {
  const { complete, write, put, ufs, root: folder, fileSystem } = createLocalMaster();
  const statusOf = (path: string, syncIntervalMs: number) =>
    fileSystem.getStatus({ ...root, syncIntervalMs }, at(path), STATUS);
  await write("/f");
  put("f", "12345");
  const { fingerprint = "" } = (await ufs.status(join(folder, "f"))) ?? {};
  await complete("/f", `${fingerprint}7`);
  const { id } = await statusOf("/f", -1);
  assert.equal((await statusOf("/f", 0)).id, id);
  put("f", "other");
  utimesSync(join(folder, "f"), 1, 1);
  assert.notEqual((await statusOf("/f", 0)).id, id);
  // Others have replaced the file before its writer completed it.
  await write("/g");
  put("g", "12345");
  await complete("/g", "1-5-1");
  const before = await statusOf("/g", -1);
  assert.notEqual((await statusOf("/g", 0)).id, before.id);
});

for (const type of ["local", "s3"])
  test(`a file is not completed whose version in a ${type} store lacks bytes that were counted`, async () => {
    const { complete, write, put, ufs, root: folder, fileSystem } = createLocalMaster();
    Object.assign(ufs, { type });
    await write("/f");
    const completeWith = async (text: string) => {
      put("f", text);
      await complete("/f", (await ufs.status(join(folder, "f")))?.fingerprint);
    };
    await rejects(completeWith("1245"), "FAILED_PRECONDITION", /with the 5 bytes/);
    assert.equal((await fileSystem.getStatus(root, at("/f"), STATUS)).isCompleted, false);
    await completeWith("12345");
  });
