import assert from "node:assert/strict";
import { test } from "node:test";
import { sliceOf } from "./python_range.ts";

test("sliceOf() takes the bytes of Python's slice, also one that ends at sys.maxsize", () => {
  for (const [range, startBytes, endBytes] of [
    ["2-4", 2, 5],
    ["6-4", 6, 10],
    ["-4--2", 6, 9],
    ["6-9223372036854775806", 6, 10],
    ["-9223372036854775807-2", 0, 3],
  ] as const)
    assert.deepEqual(sliceOf(`bytes=${range}`, 10), { startBytes, endBytes }, range);
});

test("sliceOf() refuses what is no slice, such as one of floats", () => {
  assert.equal(sliceOf("", 10), null);
  assert.throws(() => sliceOf("bytes=5.0-9.0", 10), { status: "INVALID_ARGUMENT" });
});
