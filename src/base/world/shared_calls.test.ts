import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { GroupSync, SharedCalls } from "./shared_calls.ts";

test("callers share a call only until it begins", async () => {
  const begun: string[] = [];
  const calls = new SharedCalls((key, count) => new Promise(() => begun.push(`${count} ${key}`)));
  for (const key of ["a", "b", "a"]) void calls.run(key);
  await nextTurn();
  void calls.run("a");
  await nextTurn();
  assert.deepEqual(begun, ["2 a", "1 b", "1 a"]);
});

test("writers that come during a sync wait for one more, together", async () => {
  const ends: (() => void)[] = [];
  const syncs = new GroupSync(() => new Promise((end) => ends.push(end)));
  let doneCount = 0;
  for (let writer = 0; writer < 16; writer++) void syncs.run().then(() => doneCount++);
  for (const expected of [1, 16]) {
    assert.equal(ends.length, 1);
    ends.pop()?.();
    await nextTurn();
    assert.equal(doneCount, expected);
  }
});

test("a failed sync fails those who wait, and no later writer", async () => {
  let count = 0;
  const syncs = new GroupSync(async () => assert.notEqual(++count, 1));
  await Promise.all([assert.rejects(syncs.run()), assert.rejects(syncs.run())]);
  await syncs.run();
});
