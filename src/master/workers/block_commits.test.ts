import assert from "node:assert/strict";
import { test } from "node:test";
import { isRockpoolError } from "../../base/common/errors.ts";
import {
  A,
  address,
  CONFIRM_MS,
  commit,
  onDisk,
  register,
  report,
  Scene,
  TIMEOUT_MS,
} from "./block_master_fixture.ts";

test("commitBlock() journals the block, then adds its location", async () => {
  const scene = new Scene();
  const { master, namespace } = scene;
  const id = register(master, "w1");
  await master.commitBlock(id, commit(A));
  await master.commitBlock(id, commit(A));
  assert.equal(namespace.blockLength(A), 100);
  assert.equal(master.workers()[0]?.tiers[0]?.usedBytes, 110);
  const info = await master.getBlockInfo(A);
  assert.deepEqual([info.lengthBytes, info.locations.length], [100, 1]);
});

test("a copy that a client tells of has its location at once; the tier is that of a heartbeat", () => {
  const { master } = new Scene();
  const tiers = () => master.locationsOf(A).map(({ tierAlias }) => tierAlias);
  const id = register(master, "w1");
  master.noteCopy(id, A);
  assert.deepEqual(tiers(), ["MEM"]);
  master.heartbeat(id, report({ added: [onDisk(A)] }));
  master.noteCopy(id, A);
  assert.deepEqual(tiers(), ["HDD"]);
  master.noteCopy(new Scene().master.workerIdOf(address("w2")), A);
  assert.equal(tiers().length, 1, "a worker that is not registered");
});

test("commitBlock() for a removed file throws NOT_FOUND and adds no location", async () => {
  const scene = new Scene();
  const { master, namespace } = scene;
  namespace.gone.add(A);
  const id = register(master, "w1");
  await assert.rejects(master.commitBlock(id, commit(A)), (e) => isRockpoolError(e, "NOT_FOUND"));
  assert.deepEqual(master.locationsOf(A), []);
  await assert.rejects(master.getBlockInfo(A), (e) => isRockpoolError(e, "NOT_FOUND"));
});

test("commitBlock() by an unknown worker is journaled; the location follows with its registration", async () => {
  const { master, namespace } = new Scene();
  // A master was restarted and leads at once; the worker has its id from the other masters.
  const id = new Scene().master.workerIdOf(address("w1"));
  await master.commitBlock(id, commit(A));
  assert.equal(namespace.blockLength(A), 100);
  assert.deepEqual(master.locationsOf(A), []);
  const held = { tierAlias: "MEM", mediumType: "MEM", blockIds: [A] };
  assert.equal(register(master, "w1", held), id);
  assert.equal(master.locationsOf(A)[0]?.workerId, id);
});

test("commitBlock() adds no location when the worker was lost meanwhile", async () => {
  const scene = new Scene();
  const { master, namespace } = scene;
  const id = register(master, "w1");
  let open = () => {};
  const gate = new Promise<void>((resolve) => {
    open = resolve;
  });
  namespace.commitBlock = () => gate;
  const committed = master.commitBlock(id, commit(A));
  scene.pass(TIMEOUT_MS + CONFIRM_MS);
  open();
  await committed;
  assert.deepEqual(master.locationsOf(A), []);
});

test("commitBlockInUfs() journals the length, without a location", async () => {
  const { master, namespace } = new Scene();
  await master.commitBlockInUfs(A, 55);
  assert.equal(namespace.blockLength(A), 55);
  assert.deepEqual((await master.getBlockInfo(A)).locations, []);
});
