import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import type { DataThread } from "./data_thread.ts";
import { ThreadPool, type ThreadSlot } from "./thread_pool.ts";

/** A pool of threads that only have a load. Starts fail from `failingNumber` on. */
function poolOf(t: TestContext, countMax: number, failingNumber = Infinity) {
  const clock = { nowMs: 0 };
  t.mock.method(performance, "now", () => clock.nowMs);
  const made: { number: number; endpointCount: number; utilization: { active: number } }[] = [];
  const make = (number: number) =>
    made[made.push({ number, endpointCount: 0, utilization: { active: 0 } }) - 1] as unknown;
  const failures: unknown[] = [];
  const start = async (number: number) => {
    if (number >= failingNumber) throw new Error("EMFILE");
    return make(number) as DataThread;
  };
  const pool = new ThreadPool(make(1) as DataThread, countMax, start, (one) => failures.push(one));
  const numberOf = async ({ thread }: ThreadSlot) =>
    ((await thread) as unknown as { number: number }).number;
  const connect = (count: number) =>
    Promise.all(Array.from({ length: count }, () => numberOf(pool.forConnection())));
  return { pool, clock, made, failures, numberOf, connect };
}

test("connections that follow each other need one thread", async (t) => {
  const { pool, clock, connect } = poolOf(t, 16);
  for (; clock.nowMs < 20_000; clock.nowMs += 1000) assert.deepEqual(await connect(1), [1]);
  assert.equal(pool.running.length, 1);
});

test("a burst of connections spreads over all threads", async (t) => {
  const { connect } = poolOf(t, 4);
  assert.deepEqual((await connect(12)).sort().join(""), "111222333444");
});

test("a connection does not share a thread while another can start", async (t) => {
  const { clock, made, connect } = poolOf(t, 4);
  Object.assign(made[0] ?? {}, { endpointCount: 1 });
  clock.nowMs += 1000;
  assert.deepEqual(await connect(1), [2]);
});

test("the connections of one caller are on different threads", async (t) => {
  const { pool, connect, numberOf } = poolOf(t, 3);
  await connect(7);
  const slots: ThreadSlot[] = [];
  while (slots.length < 3) slots.push(pool.forConnection(slots));
  assert.deepEqual((await Promise.all(slots.map(numberOf))).sort(), [1, 2, 3]);
});

test("tasks start threads only while the others are busy", async (t) => {
  const { pool, clock, made } = poolOf(t, 6);
  const counts: number[] = [];
  for (const share of [0.4, 0.4, 1, 1, 0.1, 1, 1]) {
    clock.nowMs += 1000;
    for (const { utilization } of made) utilization.active += 1000 * share;
    pool.next();
    await turn();
    counts.push(pool.running.length);
  }
  assert.deepEqual(counts, [1, 1, 2, 4, 4, 6, 6]);
});

test("when a thread cannot start, a running one takes its connection, and no more are tried", async (t) => {
  const { pool, failures, connect } = poolOf(t, 16, 2);
  assert.deepEqual(await connect(2), [1, 1]);
  assert.deepEqual(await connect(3), [1, 1, 1]);
  assert.deepEqual([failures.length, pool.running.length], [1, 1]);
});
