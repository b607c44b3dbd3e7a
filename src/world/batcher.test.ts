import assert from "node:assert/strict";
import { test } from "node:test";
import { Batcher } from "./batcher.ts";
import { FakeTime } from "./time_fixture.ts";

const LINGER_MS = 10;

function createScene() {
  const time = new FakeTime();
  const batcher = new Batcher(time, LINGER_MS);
  /** @returns how long the caller of each step has waited; undefined if it still does */
  const waitsOf = async (durationsMs: readonly number[]) => {
    const begunMs = time.nowMs;
    const waitsMs = durationsMs.map((): number | undefined => undefined);
    for (const [at, durationMs] of durationsMs.entries())
      void batcher
        .run(() => new Promise<void>((resolve) => time.after(durationMs, resolve)))
        .then(() => waitsMs.splice(at, 1, time.nowMs - begunMs));
    await time.pass(100);
    return waitsMs;
  };
  return { time, batcher, waitsOf };
}

test("concurrent steps end together with the last one", async () => {
  const { time, waitsOf } = createScene();
  assert.deepEqual(await waitsOf([1, 4, 2, 3]), [4, 4, 4, 4]);
  assert.equal(time.timerCount, 0);
});

test("a few callers do not wait for each other", async () => {
  assert.deepEqual(await createScene().waitsOf([1, 3, 2]), [1, 3, 2]);
});

test("a step that hangs delays its own batch by the linger, and no later one", async () => {
  const { waitsOf } = createScene();
  assert.deepEqual(await waitsOf([1, 40, 50, Infinity]), [11, 40, 50, undefined]);
  assert.deepEqual(await waitsOf([1, 1, 1, 2]), [2, 2, 2, 2]);
});

test("a batch waits while callers keep arriving, for at most four lingers", async () => {
  assert.deepEqual(await createScene().waitsOf([1, 10, 20, 30, 40, 50]), [41, 41, 41, 41, 41, 50]);
});

test("a full batch does not wait for later steps", async () => {
  const durationsMs = [...Array(32).fill(1), 5];
  assert.deepEqual(await createScene().waitsOf(durationsMs), durationsMs);
});

test("each caller gets its own result or error", async () => {
  const { batcher } = createScene();
  const step = async (at: number) => (at === 1 ? Promise.reject("refused") : at);
  const runs = [0, 1, 2, 3].map((at) => batcher.run(() => step(at)).catch((error) => error));
  assert.deepEqual(await Promise.all(runs), [0, "refused", 2, 3]);
});
