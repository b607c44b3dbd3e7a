import assert from "node:assert/strict";
import { test } from "node:test";
import { FakeTime } from "../../base/world/time_fixture.ts";
import { RateLimiter } from "./rate_limiter.ts";

const NEVER = new AbortController().signal;

function turnsAt(perSecond: number) {
  const time = new FakeTime();
  const limit = { perSecond };
  const limiter = new RateLimiter({
    perSecond: () => limit.perSecond,
    world: { clock: time.clock, timers: time },
  });
  const begun: string[] = [];
  const call = async (user: string, signal = NEVER) => {
    await limiter.take(user, { signal });
    begun.push(user);
  };
  return { time, limit, limiter, begun, call };
}

test("calls above a user's limit wait, and those of others do not", async () => {
  const { time, limiter, begun, call } = turnsAt(10);
  const calls = Array.from({ length: 40 }, () => call("ann"));
  await time.pass(0);
  assert.equal(begun.length, 10, "the calls of one second are saved up");
  await call("bob");
  assert.equal(begun.pop(), "bob");
  await time.pass(1000);
  assert.equal(begun.length, 20);
  await time.pass(2000);
  await Promise.all(calls);
  assert.equal(limiter.heldCount, 30);
  assert.equal(time.timerCount, 0);
});

test("a call that would wait too long is refused, and a cancelled one ends at once", async () => {
  const { time, limit, call } = turnsAt(2);
  const ended = new AbortController();
  const [, , cancelled] = [call("ann"), call("ann"), call("ann", ended.signal)];
  const waiting = Array.from({ length: 19 }, () => call("ann"));
  const refused = { status: "RESOURCE_EXHAUSTED", message: /ann makes more than 2 calls a second/ };
  await assert.rejects(call("ann"), refused);
  ended.abort();
  await assert.rejects(cancelled ?? Promise.resolve(), { status: "CANCELLED" });
  limit.perSecond = 0;
  await call("ann");
  await time.pass(10_000);
  await Promise.all(waiting);
});

test("a limit of less than one saved call lets the first one begin", async () => {
  const { time, begun, call } = turnsAt(1);
  const second = [call("ann"), call("ann")][1];
  await time.pass(0);
  assert.deepEqual(begun, ["ann"]);
  await time.pass(1000);
  await second;
});

test("a call that begins at once makes no signal", () => {
  const { limiter } = turnsAt(1);
  const call = {
    get signal(): AbortSignal {
      throw new Error("the signal was asked for");
    },
  };
  assert.equal(limiter.take("ann", call), null);
});
