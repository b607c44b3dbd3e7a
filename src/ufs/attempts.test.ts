import assert from "node:assert/strict";
import { test } from "node:test";
import { forEachLimited } from "../base/world/concurrency.ts";

test("forEachLimited() begins no more after an error, and waits for what had begun", async () => {
  const begun: number[] = [];
  let endedCount = 0;
  let release = () => {};
  const held = new Promise<void>((resolve) => {
    release = resolve;
  });
  const work = forEachLimited([1, 2, 3, 4], 2, async (item) => {
    begun.push(item);
    if (item === 1) throw new Error("refused");
    await held;
    endedCount += 1;
  });
  setImmediate(release);
  await assert.rejects(work, /refused/);
  assert.deepEqual([begun, endedCount], [[1, 2], 1]);
});
