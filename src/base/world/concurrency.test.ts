import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { Mutex, mapLimited, Semaphore, SingleFlight } from "./concurrency.ts";
import { FakeTime } from "./time_fixture.ts";
import { sleep } from "./waiting.ts";

test("run() lets so many in at once, in order, and whoever gives up leaves the queue", async () => {
  const semaphore = new Semaphore(2);
  const begun: number[] = [];
  const ends: (() => void)[] = [];
  const stop = new AbortController();
  const runs = [0, 1, 2, 3, 4].map((number) =>
    semaphore.run(
      () => {
        begun.push(number);
        return new Promise<void>((resolve) => ends.push(resolve));
      },
      number === 2 ? stop.signal : null,
    ),
  );
  const given = runs[2]?.catch(() => "given up");
  assert.deepEqual(begun, [0, 1]);
  stop.abort();
  assert.equal(await given, "given up");
  for (const end of ends) end();
  await Promise.all(runs.slice(0, 2));
  assert.deepEqual(begun, [0, 1, 3, 4]);
  for (const end of ends) end();
  await Promise.all(runs.slice(3));
  await assert.rejects(
    semaphore.run(() => Promise.reject(new Error("fails"))),
    /fails/,
  );
  assert.equal(await semaphore.run(async () => "free"), "free");
});

test("limited work keeps its limit and order, and has ended when an error is thrown", async () => {
  const durations = fc.array(fc.nat(9), { maxLength: 12 });
  const property = fc.property(durations, fc.nat(4), fc.nat(20), async (all, extra, bad) => {
    const timers = new FakeTime();
    let [running, peak, hasFailed, lateStarts] = [0, 0, false, 0];
    const ended = (outcome: unknown) => ({ outcome, running, peak, lateStarts });
    const result = mapLimited([...all.entries()], 1 + extra, async ([at, timeMs]) => {
      if (hasFailed) lateStarts++;
      peak = Math.max(peak, ++running);
      await sleep(timeMs, { timers });
      running--;
      hasFailed ||= at === bad;
      return at === bad ? Promise.reject("failed") : timeMs;
    }).then(ended, ended);
    await timers.pass(1000);
    assert.deepEqual(await result, {
      outcome: bad < all.length ? "failed" : all,
      running: 0,
      peak: Math.min(1 + extra, all.length),
      lateStarts: 0,
    });
  });
  await fc.assert(property, { seed: 1 });
});

test("a mutex runs its tasks in order, also after one has failed", async () => {
  const [mutex, timers] = [new Mutex(), new FakeTime()];
  const failing = () => sleep(10, { timers }).then(() => assert.fail("first"));
  const first = assert.rejects(mutex.run(failing), /first/);
  const second = mutex.run(() => timers.nowMs);
  await Promise.all([first, timers.pass(20), mutex.idle()]);
  assert.equal(await second, 10);
});

test("callers share the pending run of their key, but no run that has ended", async () => {
  const flights = new SingleFlight<number, string>();
  let runCount = 0;
  const run = (key: string) => flights.run(async () => ++runCount, key);
  assert.deepEqual(await Promise.all(["a", "b", "a"].map(run)), [1, 2, 1]);
  await assert.rejects(flights.run(async () => assert.fail("broken"), "a"));
  assert.equal(await run("a"), 3);
});
