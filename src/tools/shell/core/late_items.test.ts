import assert from "node:assert/strict";
import { test } from "node:test";
import { toldWhenLate, toldWhenSlow } from "./late_items.ts";

/** Timers fire in order, so those of 1 ms come first. */
const afterLateTimers = () => new Promise((resolve) => setTimeout(resolve, 2));

test("toldWhenLate() notifies once when the first item is late, and never for a fast list", async () => {
  let toldCount = 0;
  let tell = () => {};
  const told = new Promise<void>((resolve) => {
    tell = () => {
      toldCount += 1;
      resolve();
    };
  });
  async function* late() {
    await told;
    yield* [1, 2, 3];
  }
  const items: number[] = [];
  for await (const item of toldWhenLate(late(), 1, tell)) items.push(item);
  assert.deepEqual([items, toldCount], [[1, 2, 3], 1]);

  async function* prompt() {
    yield 1;
    await afterLateTimers();
  }
  for await (const _ of toldWhenLate(prompt(), 1, tell));
  assert.equal(toldCount, 1);
  async function* broken() {
    yield* [];
    throw new Error("no list");
  }
  await assert.rejects(async () => {
    for await (const _ of toldWhenLate(broken(), 1, tell));
  });
  await afterLateTimers();
  assert.equal(toldCount, 1);
});

test("toldWhenSlow() notifies of work that takes long, and passes on its result", async () => {
  let finish = (_: number) => {};
  const work = new Promise<number>((resolve) => {
    finish = resolve;
  });
  assert.equal(await toldWhenSlow(work, 1, () => finish(7)), 7);
  const quiet = () => assert.fail("it was not slow");
  await assert.rejects(toldWhenSlow(Promise.reject(new Error("broken")), 60_000, quiet), /broken/);
});
