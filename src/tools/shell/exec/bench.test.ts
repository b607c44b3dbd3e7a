import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { measure } from "./bench.ts";

test("measure() counts the bytes of calls that end while others are under way", async () => {
  const end = new AbortController();
  let calls = 0;
  const act = async () => {
    await setImmediate();
    calls += 1;
    if (calls === 20) end.abort();
    return 1000;
  };
  const options = { seconds: 60, threads: 4 };
  const { bytes, count } = await measure({ console: { signal: end.signal } }, options, act);
  assert.deepEqual([bytes, count], [calls * 1000, calls]);
});
