import assert from "node:assert/strict";
import { test } from "node:test";
import { at, CREATE_FILE } from "../../namespace/master_fixture.ts";
import { Proposer } from "../proposer.ts";
import { createMaster, root } from "../ufs_fixture.ts";
import { PersistWaits } from "./persist_waits.ts";

test("end() lets other work run between many files that must wait on", async () => {
  const { fileSystem, state, journal, world } = createMaster();
  const { id } = await fileSystem.createFile(root, at("/f"), CREATE_FILE);
  const proposer = new Proposer(journal, state, world.clock);
  const waits = new PersistWaits({ state, proposer, world });
  await Promise.all(Array.from({ length: 300 }, (_, delayMs) => waits.begin(id, delayMs)));
  world.pass(600_000);
  let pauseCount = 0;
  const end = async () => {
    pauseCount = 0;
    await waits.end(async () => {
      pauseCount += 1;
      world.pass(10);
    });
    return pauseCount;
  };
  assert.ok((await end()) >= 3);
  assert.equal(await end(), 1, "they are not looked at again at once");
  world.pass(1000);
  assert.ok((await end()) >= 3);
});
