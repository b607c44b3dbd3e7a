import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { test } from "node:test";
import { FakeTime } from "./time_fixture.ts";
import {
  abortable,
  Idle,
  Latch,
  orTimeout,
  Pauses,
  poll,
  retry,
  retryPrepared,
  sleep,
  within,
} from "./waiting.ts";

const turn = () => new Promise((resolve) => setImmediate(resolve));

/** Notes the names of what has settled, in order. */
function noting() {
  const settled: string[] = [];
  const note = (name: string, work: Promise<void>) => void work.then(() => settled.push(name));
  return { settled, note };
}

test("a latch lets through all that wait, and those that come while it is open", async () => {
  const { settled, note } = noting();
  const latch = new Latch();
  note("before", latch.wait());
  await turn();
  assert.deepEqual(settled, []);
  latch.open();
  note("while open", latch.wait());
  await turn();
  latch.close();
  note("after", latch.wait());
  await turn();
  assert.deepEqual(settled, ["before", "while open"]);
});

test("pauses end by time, by waking some of them, and at once when their owner has ended", async () => {
  const { settled, note } = noting();
  const time = new FakeTime();
  const pauses = new Pauses(time);
  note("first", pauses.wait(1000));
  note("second", pauses.wait(10));
  note("third", pauses.wait(1000));
  await time.pass(10);
  await turn();
  assert.deepEqual(settled, ["second"]);
  pauses.wake(1);
  await turn();
  assert.deepEqual(settled, ["second", "first"]);
  pauses.end();
  note("late", pauses.wait(1000));
  await turn();
  assert.deepEqual(settled, ["second", "first", "third", "late"]);
});

test("an idle loop misses no news that came while it was busy", async () => {
  const { settled, note } = noting();
  const idle = new Idle(new FakeTime());
  idle.wake();
  note("had news", idle.wait(1000));
  await turn();
  note("has none", idle.wait(1000));
  await turn();
  assert.deepEqual(settled, ["had news"]);
  idle.wake();
  await turn();
  assert.deepEqual(settled, ["had news", "has none"]);
});

const never = () => new Promise<never>(() => {});

test("a wait ends by its work, its timeout or its signal, and leaves no timer or listener", async () => {
  const timers = new FakeTime();
  const caller = new AbortController();
  const options = { timers, signal: caller.signal };
  const leftOver = () => timers.timerCount + getEventListeners(caller.signal, "abort").length;
  assert.equal(await within(Promise.resolve(null), 10, "Asking", options), null);
  assert.equal(await abortable(Promise.resolve(1), caller.signal), 1);
  await assert.rejects(orTimeout(Promise.reject(new Error("broken")), 10, options), /broken/);
  assert.equal(leftOver(), 0);

  const late = assert.rejects(within(never(), 10, "Asking", options), /Asking took over 10 ms/);
  await Promise.all([late, timers.pass(10)]);
  assert.equal(leftOver(), 0);

  const waits = () => [sleep(10, options), abortable(never(), caller.signal)];
  const earlier = waits();
  caller.abort("enough");
  const expected = { status: "CANCELLED", cause: "enough" };
  await Promise.all([...earlier, ...waits()].map((wait) => assert.rejects(wait, expected)));
  assert.equal(leftOver(), 0);
});

test("polling returns the first value, and checks once more after its timeout", async () => {
  const timers = new FakeTime();
  const from = (atMs: number) =>
    poll(() => timers.nowMs >= atMs && timers.nowMs, { everyMs: 10, timeoutMs: 25, timers });
  const found = Promise.all([from(5), from(30), from(31)]);
  await timers.pass(30);
  assert.deepEqual(await found, [10, 30, null]);
  assert.equal(timers.timerCount, 0);
});

test("retries end with a result, with an error that is final, or after the last attempt", async () => {
  const run = async (...errors: string[]) => {
    const timers = new FakeTime();
    const retryIf = (error: unknown) => error !== "final";
    const options = { attemptsMax: 3, retryIf, delayMs: (n: number) => 10 * n, timers };
    const ended = (outcome: unknown) => `${outcome} at ${timers.nowMs}`;
    const outcome = retry(options, async (attempt) =>
      attempt > errors.length ? "done" : Promise.reject(errors[attempt - 1]),
    ).then(ended, ended);
    await timers.pass(1000);
    return outcome;
  };
  assert.equal(await run("a", "b"), "done at 30");
  assert.equal(await run("a", "final"), "final at 10");
  assert.equal(await run("a", "b", "c", "d"), "c at 30");
});

test("a sleep of a year does not end at once", async () => {
  const caller = new AbortController();
  const year = sleep(365 * 24 * 3_600_000, { signal: caller.signal });
  await sleep(1); // Node fires timers that are too long after one millisecond, in order
  caller.abort();
  await assert.rejects(year, { status: "CANCELLED" });
});

test("retryPrepared() prepares each attempt, and never repeats a failed preparation", async () => {
  const steps: string[] = [];
  const prepare = async (attempt: number) => {
    steps.push(`prepare ${attempt}`);
    if (attempt === 3) throw new Error("deposed");
    return attempt * 10;
  };
  const work = async (prepared: number) => {
    steps.push(`work ${prepared}`);
    throw new Error("lost");
  };
  const options = { attemptsMax: 9, retryIf: () => true };
  await assert.rejects(retryPrepared(options, prepare, work), /deposed/);
  assert.deepEqual(steps, ["prepare 1", "work 10", "prepare 2", "work 20", "prepare 3"]);
  await assert.rejects(retryPrepared({ ...options, attemptsMax: 2 }, prepare, work), /lost/);
});
