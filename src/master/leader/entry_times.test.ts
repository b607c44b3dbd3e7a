import assert from "node:assert/strict";
import { test } from "node:test";
import { INITIALIZE, Replica } from "../commands/state_fixture.ts";
import { at, CREATE_FILE, STATUS } from "../namespace/master_fixture.ts";
import { EntryTimes } from "./entry_times.ts";
import { createMaster, root } from "./ufs_fixture.ts";

test("at 20 entries a millisecond the time stays within a second of the clock", () => {
  const times = new EntryTimes();
  let lastMs = 0;
  for (let wallMs = 5000; wallMs < 10_000; wallMs++)
    for (let count = 0; count < 20; count++) {
      const timeMs = times.next(wallMs, 0);
      assert.ok(timeMs >= lastMs && timeMs >= wallMs && timeMs <= wallMs + 1000);
      lastMs = timeMs;
    }
});

test("the time goes on while the clock of a new leader is behind", () => {
  const times = new EntryTimes();
  const given = [51_000, 51_000, 51_001, 55_000, 70_000].map((wallMs) =>
    times.next(wallMs, 60_000),
  );
  assert.deepEqual(given, [60_001, 60_001, 60_002, 60_003, 70_000]);
  assert.equal(times.next(1000, 70_000), 1000, "but not after the correction of a clock");
});

test("entries share a time only once all masters apply them so", () => {
  const steps = [0, 11].map((rules) => {
    const replica = new Replica();
    const lastMs = () => replica.state.view.state().lastTimeMs;
    replica.run(INITIALIZE);
    replica.run({ kind: "adoptRules", rules });
    replica.run({ kind: "createFile", path: at("/a"), ...CREATE_FILE });
    const beforeMs = lastMs();
    replica.waitMs(-1);
    replica.run({ kind: "createFile", path: at("/b"), ...CREATE_FILE });
    return lastMs() - beforeMs;
  });
  assert.deepEqual(steps, [1, 0]);
});

test("a file that is made after a burst has the time of the clock, within a second", async () => {
  const { fileSystem, world } = createMaster();
  const paths = Array.from({ length: 2000 }, (_, number) => at(`/${number}`));
  await Promise.all(paths.map((path) => fileSystem.createFile(root, path, CREATE_FILE)));
  await fileSystem.createFile(root, at("/last"), CREATE_FILE);
  const { createdMs } = await fileSystem.getStatus(root, at("/last"), STATUS);
  assert.ok(createdMs - world.clock.wallMs() <= 1000);
});
