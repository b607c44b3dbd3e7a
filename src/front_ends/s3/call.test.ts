import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { isoTime } from "./call.ts";

test("isoTime() writes every time as a Date does, in whole seconds", async () => {
  const times = fc.integer({ min: -8.64e15, max: 8.64e15 });
  const sameDay = fc.integer({ min: -86_400_000, max: 86_400_000 });
  await fc.assert(
    fc.property(fc.oneof(times, sameDay), (ms) =>
      assert.equal(isoTime(ms), new Date(ms).toISOString().replace(/\.\d+Z$/, ".000Z")),
    ),
    { seed: 1, numRuns: 1000, examples: [[0], [-1], [86_399_999], [86_400_000]] },
  );
});
