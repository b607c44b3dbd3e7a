import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { RockpoolError } from "../../base/common/errors.ts";
import { DEFAULT_RETRY_POLICY, Retries } from "./retry.ts";

const unavailable = new RockpoolError("UNAVAILABLE", "down");

test("pauseAfter() doubles from the base to the maximum", () => {
  const retries = new Retries(DEFAULT_RETRY_POLICY, 0);
  const pauses = [...Array(9).keys()].map(() => retries.pauseAfter(unavailable, 0, 0));
  assert.deepEqual(pauses, [50, 100, 200, 400, 800, 1600, 3000, 3000, 3000]);
});

test("pauseAfter() never lets a try begin after the budget, nor adds more than a tenth", async () => {
  await fc.assert(
    fc.property(fc.nat(130_000), fc.double({ min: 0, max: 1, noNaN: true }), (nowMs, random) => {
      const retries = new Retries(DEFAULT_RETRY_POLICY, 0);
      retries.pauseAfter(unavailable, 0, 0);
      const pauseMs = retries.pauseAfter(unavailable, nowMs, random);
      if (pauseMs === null) assert.ok(nowMs + 100 * (1 + 0.1 * random) > 120_000);
      else assert.ok(nowMs + pauseMs <= 120_000 && pauseMs >= 100 && pauseMs <= 110.01);
    }),
  );
});

test("pauseAfter() gives a first try that outlived the budget another one, once", () => {
  const retries = new Retries(DEFAULT_RETRY_POLICY, 0);
  assert.equal(retries.pauseAfter(unavailable, 400_000, 0), 50);
  assert.equal(retries.remainingMs(401_000), 119_000);
  assert.equal(retries.pauseAfter(unavailable, 520_000, 0), null);
});

test("pauseAfter() is null for answers, and soon for what is mostly a wrong setup", () => {
  const retries = () => new Retries(DEFAULT_RETRY_POLICY, 0);
  for (const status of [
    "NOT_FOUND",
    "INTERNAL",
    "DEADLINE_EXCEEDED",
    "FAILED_PRECONDITION",
  ] as const)
    assert.equal(retries().pauseAfter(new RockpoolError(status, "no"), 0, 0), null);
  assert.equal(retries().pauseAfter(new Error("bug"), 0, 0), null);
  assert.equal(retries().pauseAfter(new RockpoolError("CANCELLED", "gone"), 0, 0), 50);
  const doubtful = retries();
  const refused = new RockpoolError("UNAUTHENTICATED", "who?");
  const pauses = [1, 2, 3, 4].map(() => doubtful.pauseAfter(refused, 0, 0));
  assert.deepEqual(pauses, [50, 100, 200, null]);
});
