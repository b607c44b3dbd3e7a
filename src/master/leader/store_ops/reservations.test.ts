/** A change is invisible until its under store has made it, and a refused one changes nothing. */
import assert from "node:assert/strict";
import { readdirSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { RockpoolError } from "../../../base/common/errors.ts";
import { checkRows } from "../../commands/state_fixture.ts";
import { lastOf } from "../../model/inode_tree.ts";
import {
  at,
  CREATE_DIRECTORY,
  CREATE_FILE,
  type MasterFixture,
  NO_CHANGE,
  STATUS,
  until,
} from "../../namespace/master_fixture.ts";
import { COMPLETE, createMaster, ended, list, REMOVE, rejects, root } from "../ufs_fixture.ts";

const ALL = ["/d", "/d/cached", "/d/f", "/d/g"];
const OVER = { isOverwrite: true };
const CALL = { ...root, operationId: { high: 1n, low: 1n } };
const DENIED = new RockpoolError("PERMISSION_DENIED", "It is read-only");

const tree = (master: MasterFixture) => list(master, "/", { isRecursive: true });

/** A master whose store holds its next change until `answer` is called. */
async function setUp() {
  const master = createMaster();
  const { fileSystem, ufs, put } = master;
  for (const name of ["d/f", "d/g"]) put(name);
  await tree(master);
  await fileSystem.createFile(root, at("/d/cached"), CREATE_FILE);
  await fileSystem.completeFile(root, at("/d/cached"), COMPLETE);
  let end: ((error?: Error) => void) | null = null;
  ufs.before = (call) => {
    if (end !== null || !/^(rename|remove|mkdir)/.test(call)) return;
    return new Promise((resolve, reject) => {
      end = (error) => (error ? reject(error) : resolve());
    });
  };
  return { ...master, held: () => until(() => end !== null), answer: (e?: Error) => end?.(e) };
}

const CHANGES: Record<string, [(master: MasterFixture) => Promise<void>, string[]]> = {
  "delete of a tree": [(m) => m.fileSystem.remove(CALL, at("/d"), REMOVE), []],
  "rename of a tree": [
    (m) => m.fileSystem.rename(CALL, at("/d"), at("/e"), OVER),
    ["/e", "/e/cached", "/e/f", "/e/g"],
  ],
  "rename over a cached file": [
    (m) => m.fileSystem.rename(CALL, at("/d/f"), at("/d/cached"), OVER),
    ["/d", "/d/cached", "/d/g"],
  ],
  "rename of a cached file over a stored one": [
    (m) => m.fileSystem.rename(CALL, at("/d/cached"), at("/d/f"), OVER),
    ["/d", "/d/f", "/d/g"],
  ],
  mkdir: [
    (m) => m.fileSystem.createDirectory(CALL, at("/e"), { ...CREATE_DIRECTORY, isPersisted: true }),
    [...ALL, "/e"],
  ],
};

for (const [name, [change, after]] of Object.entries(CHANGES)) {
  test(`a refused ${name} is never seen, and keeps all inodes`, async () => {
    const master = await setUp();
    const files = () => ALL.slice(1).map((path) => lastOf(master.state.view.walk(at(path))));
    const before = files();
    const refused = rejects(change(master), "PERMISSION_DENIED");
    await master.held();
    assert.deepEqual(await tree(master), ALL);
    master.answer(DENIED);
    await refused;
    assert.deepEqual([await tree(master), files()], [ALL, before]);
    checkRows({ state: master.state, store: master.state.store });
  });

  test(`the next leader commits a held ${name}, and answers its retry`, async () => {
    const master = await setUp();
    const lost = rejects(change(master), "UNAVAILABLE");
    await master.held();
    const next = master.takeOver();
    await Promise.all([lost, change(next)]);
    assert.deepEqual(await tree(next), after);
    assert.ok(next.state.view.reservations().isEmpty);
  });
}

for (const isRefused of [false, true])
  test(`conflicting changes wait for a rename that is ${isRefused ? "refused" : "made"}, and others go on`, async () => {
    const master = await setUp();
    const { fileSystem } = master;
    const first = fileSystem.rename(root, at("/d/f"), at("/h"), OVER).catch(() => {});
    await master.held();
    await fileSystem.remove(root, at("/d/g"), REMOVE);
    const second = fileSystem.rename(root, at("/d"), at("/e"), OVER);
    master.answer(isRefused ? DENIED : undefined);
    await Promise.all([first, second]);
    const moved = isRefused ? "e/f" : "h";
    assert.deepEqual(await tree(master), ["/e", "/e/cached", `/${moved}`]);
    assert.deepEqual(readdirSync(master.root, { recursive: true }).sort(), ["e", moved]);
  });

test("a tree whose delete is refused halfway loses only what the store has deleted", async () => {
  const master = await setUp();
  const refused = rejects(master.fileSystem.remove(root, at("/d"), REMOVE), "PERMISSION_DENIED");
  await master.held();
  rmSync(join(master.root, "d/f"));
  master.answer(DENIED);
  await refused;
  assert.deepEqual(await tree(master), ["/d", "/d/cached", "/d/g"]);
});

test("a tree in which the store is always busy can be renamed", async () => {
  const { fileSystem } = createMaster();
  const options = { ...CREATE_DIRECTORY, isPersisted: true, isRecursive: false };
  await fileSystem.createDirectory(root, at("/d"), options);
  let count = 0;
  const churn = async () => {
    while (count < 1000) await fileSystem.createDirectory(root, at(`/d/${count++}`), options);
  };
  const churned = [churn(), churn(), churn()].map((one) => rejects(one, "NOT_FOUND"));
  await until(() => count > 5);
  await Promise.all([fileSystem.rename(root, at("/d"), at("/e"), OVER), ...churned]);
});

test("neither a conditional delete nor chmod acts on a version that only the store has", async () => {
  const { fileSystem, put, root: folder } = createMaster();
  put("f");
  const { id } = await fileSystem.getStatus(root, at("/f"), STATUS);
  put("f", "external");
  const { mode } = statSync(join(folder, "f"));
  await fileSystem.setAttribute(root, at("/f"), { ...NO_CHANGE, mode: 0o777 });
  const seen = { path: at("/f"), id, xattr: {} };
  await rejects(fileSystem.remove({ ...root, seen }, at("/f"), REMOVE), "ABORTED");
  assert.equal(statSync(join(folder, "f")).mode, mode);
});

for (const [name, [change, after]] of Object.entries(CHANGES).filter(([one]) => one !== "mkdir"))
  test(`a ${name} that times out before it reaches the store is not made later`, async () => {
    const master = await setUp();
    master.ufs.before = (call) => {
      if (/^(rename|remove)/.test(call)) throw new RockpoolError("UNAVAILABLE", "It is away");
    };
    const failed = rejects(change(master), "UNAVAILABLE", /It is away/);
    await until(() => master.storeChanges.list().length > 0);
    await ended(master.world, failed);
    master.ufs.before = () => {};
    const next = master.takeOver();
    assert.deepEqual([await tree(next), next.state.view.intents(0, 1)], [ALL, []]);
    await change(next);
    assert.deepEqual(await tree(next), after);
  });

test("the rename and delete of a mount outlast an outage of ten minutes", async () => {
  const master = await setUp();
  const { fileSystem, ufs, storeChanges, world } = master;
  const backMs = world.clock.wallMs() + 600_000;
  ufs.before = (call) => {
    if (/^(rename|remove)/.test(call) && world.clock.wallMs() < backMs)
      throw new RockpoolError("UNAVAILABLE", "It is away");
  };
  const call = { ...root, held: new AbortController() }; // as for `waitsForStore`
  const changed = Promise.all([
    fileSystem.rename(call, at("/d/f"), at("/d/f.bak"), OVER),
    fileSystem.remove(call, at("/d/g"), REMOVE),
  ]);
  await until(() => storeChanges.list().length === 2);
  await ended(world, changed);
  assert.deepEqual(await tree(master), ["/d", "/d/cached", "/d/f.bak"]);
});

test("a rename whose reply is lost stays reserved while the store denies lookups", async () => {
  const master = await setUp();
  const { ufs, storeChanges, world } = master;
  const rename = ufs.rename.bind(ufs);
  ufs.before = () => {};
  ufs.rename = async (...words) => {
    ufs.rename = rename;
    await rename(...words);
    ufs.before = () => Promise.reject(DENIED);
    throw new RockpoolError("UNAVAILABLE", "The reply is lost");
  };
  const renamed = master.fileSystem.rename(root, at("/d"), at("/e"), OVER);
  await until(() => storeChanges.list().length > 0);
  world.pass(100);
  await until(() => storeChanges.list()[0]?.reason === DENIED.message);
  ufs.before = () => {};
  world.pass(1000);
  await renamed;
  assert.deepEqual(await list(master, "/"), ["/e"]);
});

test("an invalid command fails without waiting for reservations below it", async () => {
  const master = await setUp();
  const first = master.fileSystem.remove(root, at("/d/f"), REMOVE);
  await master.held();
  await rejects(master.fileSystem.rename(root, at("/d"), at("/d/e"), OVER), "INVALID_ARGUMENT");
  master.answer();
  await first;
});

test("a change of attributes that waits behind a rename applies to the path's new file", async () => {
  const { fileSystem, held, answer } = await setUp();
  const renamed = fileSystem.rename(root, at("/d/f"), at("/d/g"), OVER);
  await held();
  const changed = fileSystem.setAttribute(root, at("/d/g"), { ...NO_CHANGE, mode: 0o600 });
  await fileSystem.getStatus(root, at("/d/cached"), STATUS);
  answer();
  await Promise.all([renamed, changed]);
  assert.equal((await fileSystem.getStatus(root, at("/d/g"), STATUS)).mode, 0o600);
});
