import assert from "node:assert/strict";
import { test } from "node:test";
import type { BlockId } from "../../base/common/ids.ts";
import { offeredLocations } from "../model/offered_locations.ts";
import {
  A,
  address,
  B,
  FACTS,
  hostsOf,
  inMemory,
  register,
  Scene,
} from "./block_master_fixture.ts";

const silentHosts = ({ master }: Scene) =>
  master.workers().flatMap((worker) => (worker.isSilent ? [worker.address.host] : []));

test("a silent worker is offered only for bytes that are nowhere else, and keeps its replicas", () => {
  const scene = new Scene();
  const { master } = scene;
  scene.known(A, B);
  const paused = register(master, "paused", inMemory(A, B));
  const well = register(master, "well", inMemory(A));
  const offered = (blockId: BlockId, isInUfs: boolean) =>
    offeredLocations(master.locationsOf(blockId), isInUfs).map((one) => one.workerAddress.host);
  scene.pass(3000, well);
  assert.deepEqual(silentHosts(scene), []);
  scene.pass(1000, well);
  assert.deepEqual(silentHosts(scene), ["paused"]);
  assert.deepEqual(
    [offered(A, false), offered(B, false), offered(B, true)],
    [["well"], ["paused"], []],
  );
  assert.deepEqual(hostsOf(master, A).sort(), ["paused", "well"]);
  scene.pass(1000, well, paused);
  assert.deepEqual(offered(B, true), ["paused"]);
  assert.deepEqual(scene.kinds(), ["workerRegistered", "workerRegistered"]);
});

test("silence is measured in a worker's own heartbeats, and only while others are heard", () => {
  const scene = new Scene();
  const slow = scene.master.workerIdOf(address("slow"));
  scene.master.beginRegistration(slow, { ...FACTS, heartbeatIntervalMs: 2000 }).finish();
  const well = register(scene.master, "well");
  scene.pass(2500); // the master stands still
  assert.deepEqual(silentHosts(scene), []);
  scene.pass(7000, well);
  assert.deepEqual(silentHosts(scene), []);
  scene.pass(1000, well);
  assert.deepEqual(silentHosts(scene), ["slow"]);
});
