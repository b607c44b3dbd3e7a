import assert from "node:assert/strict";
import { test } from "node:test";
import { createMaster, writeAsync } from "../ufs_fixture.ts";

function setUp() {
  const master = createMaster();
  const due = () =>
    [...master.persistQueue.waiting(null)]
      .filter(({ isDeferred }) => !isDeferred)
      .map(({ fileId }) => String(master.state.view.pathOf(fileId)));
  const write = async (path: string) => {
    master.world.pass(200);
    await writeAsync(master, path, [1], true);
  };
  return { world: master.world, due, write };
}

test("new files wait for the end of their burst, but not for long", async () => {
  const { world, due, write } = setUp();
  for (let at = 0; at < 30; at++) await write(`/f${at}`);
  assert.deepEqual([due().includes("/f0"), due().includes("/f10")], [true, false]);
  world.pass(500);
  assert.equal(due().length, 30);
});

test("a file that is replaced all the time becomes due", async () => {
  const { due, write } = setUp();
  for (let count = 0; count < 4; count++) await write("/status");
  assert.deepEqual(due(), ["/status"]);
});
