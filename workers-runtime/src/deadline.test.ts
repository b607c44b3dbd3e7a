import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { type TestContext, test } from "node:test";
import { deadlineOf } from "./deadline.ts";
import { EdgeError } from "./edge_error.ts";
import { clusterOf } from "./fake_masters.ts";
import { writeFile } from "./write.ts";

/** Time that passes as the test says. Node's mock loses a timer when a real one is cleared. */
const mockTimers = ({ mock }: TestContext) => {
  let nowMs = 0;
  const timers = new Set<{ dueMs: number; everyMs: number | null; run: () => void }>();
  mock.method(performance, "now", () => nowMs);
  for (const kind of ["Timeout", "Interval"] as const) {
    const clear = globalThis[`clear${kind}`];
    mock.method(globalThis, `clear${kind}`, (timer: never) => timers.delete(timer) || clear(timer));
    mock.method(globalThis, `set${kind}`, (run: () => void, ms = 0) => {
      const everyMs = kind === "Interval" ? ms : null;
      const timer = { dueMs: nowMs + ms, everyMs, run, unref: (): object => timer };
      timers.add(timer);
      return timer;
    });
  }
  const tick = (ms: number) => {
    for (let passed = 0; passed < ms; passed++) {
      nowMs++;
      for (const timer of [...timers]) {
        if (timer.dueMs > nowMs || !timers.has(timer)) continue;
        if (timer.everyMs === null) timers.delete(timer);
        else timer.dueMs += timer.everyMs;
        timer.run();
      }
    }
  };
  return { tick };
};

test("deadline ends when nothing came for the budget, with why the last attempt failed", async (context) => {
  const timers = mockTimers(context);
  const deadline = deadlineOf(160);
  const reason = new EdgeError("UNAVAILABLE", "of the attempt");
  const pause = deadline.pause(reason);
  timers.tick(159);
  await pause;
  assert.equal(deadline.signal.aborted, false);
  timers.tick(10);
  assert.equal(deadline.signal.reason, reason);
  await assert.rejects(deadline.gone, reason);
  const other = deadlineOf(160);
  timers.tick(160);
  assert.match(String(other.signal.reason), /Nothing for 160 ms/);
});

test("time counts from the last wait() on, and not at rest, nor at the end", (context) => {
  const timers = mockTimers(context);
  const deadline = deadlineOf(100);
  timers.tick(60);
  deadline.wait();
  timers.tick(60);
  deadline.rest();
  timers.tick(1000);
  assert.equal(deadline.signal.aborted, false);
  deadline.wait();
  timers.tick(99);
  assert.equal(deadline.signal.aborted, false);
  deadline.end();
  timers.tick(1000);
  assert.equal(deadline.signal.aborted, false);
});

test("a wait that is over is told, however many came before", (context) => {
  const timers = mockTimers(context);
  const deadline = deadlineOf(160);
  for (let frame = 0; frame < 50; frame++) {
    deadline.wait();
    timers.tick(7);
    deadline.rest();
  }
  deadline.wait();
  timers.tick(159);
  assert.equal(deadline.signal.aborted, false);
  timers.tick(10);
  assert.equal(deadline.signal.aborted, true);
});

test("a budget without an end has none", (context) => {
  const timers = mockTimers(context);
  const deadline = deadlineOf(Number.POSITIVE_INFINITY);
  timers.tick(100_000);
  assert.equal(deadline.signal.aborted, false);
  deadline.end();
});

test("the caller's signal ends it, a pause, too, and is left alone afterwards", async () => {
  const given = new AbortController();
  const deadline = deadlineOf(60_000, given.signal);
  const pause = deadline.pause(new Error("before"));
  given.abort(new Error("enough"));
  await assert.rejects(pause, /enough/);
  assert.match(String(deadline.signal.reason), /enough/);
  assert.match(String(deadlineOf(60_000, given.signal).signal.reason), /enough/);
  const other = new AbortController();
  deadlineOf(60_000, other.signal).end();
  assert.equal(getEventListeners(other.signal, "abort").length, 0);
});

for (const [stopsAt, expected] of [
  [Infinity, "written"],
  [20, "UNKNOWN"],
] as const)
  test(`an upload of 20 kB a second that stops after ${stopsAt} s ends as ${expected}`, async (context) => {
    const timers = mockTimers(context);
    const cluster = clusterOf({ "/known": new Uint8Array(1) });
    const client = cluster.client({ budgetMs: 10_000 });
    context.after(() => client.close());
    await client.status("/known");
    const pass = cluster.at(0).throttle();
    let outcome = "";
    void writeFile(client, "/f", new Uint8Array(900_000))
      .then(
        () => "written",
        (error: EdgeError) => error.status,
      )
      .then((ended) => (outcome = ended));
    for (let second = 0; second < 60 && outcome === ""; second++) {
      pass(second < stopsAt ? 20_000 : 0);
      for (let turn = 0; turn < 3; turn++) await new Promise(setImmediate);
      timers.tick(1000);
    }
    assert.equal(outcome, expected);
  });
