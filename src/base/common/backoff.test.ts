import assert from "node:assert/strict";
import { test } from "node:test";
import { backoffMs, jittered } from "./backoff.ts";

test("pauses double up to their bound, however many attempts failed", () => {
  const policy = { minMs: 100, maxMs: 1000 };
  assert.deepEqual(
    [1, 2, 3, 4, 5, 5000].map((failures) => backoffMs(failures, policy)),
    [100, 200, 400, 800, 1000, 1000],
  );
});

test("jitter stays between half and one and a half of a pause", () => {
  assert.equal(jittered(100, 0), 50);
  assert.equal(Math.round(jittered(100, 2 ** 32 - 1)), 150);
});
