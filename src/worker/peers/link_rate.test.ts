import assert from "node:assert/strict";
import { test } from "node:test";
import { LinkRate } from "./link_rate.ts";

/** The estimate in MB/s, after 2 s at a rate and a pause. */
function estimateAfter(megabytesPerSecond: number, pauseMs: number): number {
  const rate = new LinkRate();
  for (let nowMs = 1; nowMs <= 2000; nowMs++) rate.note(1000 * megabytesPerSecond, nowMs);
  return Math.round(rate.bytesPerMs(2000 + pauseMs) / 1000);
}

test("a slow link is forgotten in a pause, and a fast one only after minutes", () => {
  assert.deepEqual([estimateAfter(100, 0), estimateAfter(100, 2000)], [100, 0]);
  assert.ok(estimateAfter(1000, 2000) > 900);
  assert.equal(estimateAfter(1000, 120_000), 0);
});

test("a pause lowers only the recent rate of a fast link, and a stall ends its peak", () => {
  const rate = new LinkRate();
  for (let nowMs = 1; nowMs <= 2000; nowMs++) rate.note(1_000_000, nowMs);
  assert.ok(rate.recentBytesPerMs(4000) < 1000);
  assert.ok(rate.bytesPerMs(4000) > 900_000);
  rate.noteStall();
  assert.equal(rate.bytesPerMs(4000), rate.recentBytesPerMs(4000));
});
