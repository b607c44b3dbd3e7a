import assert from "node:assert/strict";
import { test } from "node:test";
import { type BlockId, blockIdOf, containerIdOf } from "../../base/common/ids.ts";
import { parsePath } from "../../base/common/path.ts";
import { INITIALIZE, Replica } from "../commands/state_fixture.ts";
import { Census, NO_CENSUS } from "./census.ts";
import { CREATE_FILE, FakeWorld, until } from "./master_fixture.ts";

/** A namespace of some directories, and a census whose timers the test controls. */
function counted(directories: number, isServing = () => true, registrationMs = 0) {
  const replica = new Replica();
  replica.run(INITIALIZE);
  for (let number = 0; number < directories; number++)
    replica.run({
      kind: "createDirectory",
      path: parsePath(`/d${number}`),
      mode: 0o755,
      isRecursive: false,
      allowExists: false,
      isPersisted: false,
      ttlMs: -1,
      ttlAction: "FREE",
      xattr: {},
    });
  const world = new FakeWorld();
  const places = new Set<BlockId>();
  const version = { text: "1" };
  const census = new Census({
    rows: replica.store,
    hasPlace: (blockId) => places.has(blockId),
    version: () => version.text,
    isServing,
    registrationMs,
    ...world,
  });
  const passHalfMinutes = async (count: number) => {
    for (let step = 0; step < count; step++) {
      world.pass(30_000); // each slice waits for one step
      await new Promise((resolve) => setImmediate(resolve));
    }
    return census.result;
  };
  return { census, world, version, replica, places, passHalfMinutes };
}

test("a census counts all paths, in several slices", async () => {
  const { census, world } = counted(600);
  assert.deepEqual(census.result, NO_CENSUS);
  census.start();
  for (let pass = 0; pass < 8 && census.result.atMs === null; pass++) {
    world.pass(100);
    await new Promise((resolve) => setImmediate(resolve));
  }
  assert.equal(census.result.pathCount, 601);
  census.stop();
});

test("fresh() counts only when something changed", async () => {
  const { census, version, replica } = counted(3);
  assert.equal((await census.fresh(1000)).pathCount, 4);
  const before = census.result;
  assert.equal(await census.fresh(1000), before);
  version.text = "2";
  assert.notEqual(await census.fresh(1000), before);
  assert.ok(replica.store);
});

test("fresh() waits at most the given time", async () => {
  const { census, world } = counted(3);
  let told = false;
  const waiting = census.fresh(50).then(() => {
    told = true;
  });
  world.pass(60);
  await until(() => told);
  await waiting;
});

test("a standby repeats a long census seldom, and soon once it leads", async () => {
  let isServing = false;
  const { census, version, passHalfMinutes } = counted(1200, () => isServing);
  census.start();
  const first = await passHalfMinutes(8);
  version.text = "2";
  assert.equal(await passHalfMinutes(20), first);
  isServing = true;
  assert.notEqual(await passHalfMinutes(8), first);
  census.stop();
});

function writeFile(replica: Replica): BlockId {
  const path = parsePath("/f");
  const created = replica.run({ ...CREATE_FILE, kind: "createFile", path });
  assert.ok(created.isOk && created.value.kind === "inode");
  const blockId = blockIdOf(containerIdOf(created.value.id), 0);
  replica.run({ kind: "newBlock", path });
  replica.run({ kind: "commitBlock", blockId, lengthBytes: 5 });
  replica.run({
    kind: "completeFile",
    path,
    ufsLengthBytes: null,
    isAsyncPersist: false,
    contentHash: "",
  });
  return blockId;
}

test("no block is lost while workers register after a start, or once its worker is back", async () => {
  const { census, version, replica, places, world } = counted(0, () => true, 10_000);
  const blockId = writeFile(replica);
  const lostAfter = async (timeMs: number) => {
    for (let passedMs = 0; passedMs < timeMs; passedMs += 100) {
      world.pass(100);
      await new Promise((resolve) => setImmediate(resolve));
    }
    return census.result.lostFileCount;
  };
  census.start();
  assert.deepEqual([await lostAfter(1000), census.result.blockCount], [0, 1]);
  assert.equal(await lostAfter(31_000), 1);
  places.add(blockId);
  version.text = "2";
  census.noteRegistration();
  assert.equal(await lostAfter(1000), 0);
  census.stop();
});

test("a standby that has counted a lost block repeats its census soon", async () => {
  const { census, version, replica, places, passHalfMinutes } = counted(1200, () => false);
  const blockId = writeFile(replica);
  census.start();
  assert.equal((await passHalfMinutes(8)).lostBlockCount, 1);
  places.add(blockId);
  version.text = "2";
  assert.equal((await passHalfMinutes(20)).lostBlockCount, 0);
  census.stop();
});
