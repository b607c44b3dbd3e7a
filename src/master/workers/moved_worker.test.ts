import assert from "node:assert/strict";
import { test } from "node:test";
import {
  A,
  address,
  B,
  C,
  CONFIRM_MS,
  FACTS,
  hostsOf,
  inMemory,
  Scene,
  TIMEOUT_MS,
} from "./block_master_fixture.ts";

/** Registers a worker with the blocks of its disk. */
function withDisk({ master }: Scene, host: string, placementId = 7n, blocks = [A]) {
  const id = master.workerIdOf(address(host));
  const registration = master.beginRegistration(id, { ...FACTS, placementId });
  registration.addBlocks([inMemory(...blocks)]);
  registration.finish();
  return id;
}

const listed = ({ master }: Scene) =>
  master.workers().map(({ address, isLive }) => `${address.host} ${isLive ? "live" : "lost"}`);

for (const [when, downMs] of [
  ["at once", 500],
  ["after it was lost", TIMEOUT_MS + 2 * CONFIRM_MS],
] as const) {
  test(`a worker that returns ${when} with its disk under a new address replaces its entry`, () => {
    const scene = new Scene();
    scene.known(A);
    withDisk(scene, "old");
    scene.pass(downMs);
    scene.pass(5000, withDisk(scene, "new"));
    assert.deepEqual([listed(scene), hostsOf(scene.master, A)], [["new live"], ["new"]]);
    assert.equal(scene.kinds().at(-1), "workerReplaced");
  });

  for (const [what, old, newcomer, isReplaced] of [
    ["none of its blocks", [A], [], false],
    ["few of its blocks", [A, B, C], [A], false],
    ["most of its blocks", [A, B, C], [A, B], true],
    ["no blocks, like it", [], [], true],
  ] as const)
    test(`a worker that comes ${when} with another's placement id and ${what} ${isReplaced ? "replaces" : "leaves"} it`, () => {
      const scene = new Scene();
      scene.known(A, B, C);
      withDisk(scene, "old", 7n, [...old]);
      scene.pass(downMs);
      scene.pass(TIMEOUT_MS + 2 * CONFIRM_MS, withDisk(scene, "new", 7n, [...newcomer]));
      assert.deepEqual(listed(scene), isReplaced ? ["new live"] : ["new live", "old lost"]);
    });
}

test("workers with a cloned disk do not displace each other, even when one pauses or dies", () => {
  const scene = new Scene();
  scene.known(A);
  const one = withDisk(scene, "one");
  scene.pass(500);
  const two = withDisk(scene, "two");
  scene.pass(5000, one, two);
  scene.pass(5000, two);
  scene.pass(5000, one);
  assert.deepEqual(listed(scene), ["one live", "two live"]);
  scene.pass(TIMEOUT_MS, one);
  assert.deepEqual(listed(scene), ["one live", "two lost"]);
});

test("a new worker with another disk replaces nobody", () => {
  const scene = new Scene();
  scene.known(A);
  withDisk(scene, "old");
  scene.pass(500);
  scene.pass(TIMEOUT_MS + 2 * CONFIRM_MS, withDisk(scene, "new", 8n));
  assert.deepEqual(listed(scene), ["new live", "old lost"]);
});
