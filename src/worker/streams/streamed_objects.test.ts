import assert from "node:assert/strict";
import { test } from "node:test";
import { StreamedObjects } from "./streamed_objects.ts";

const MINUTE_MS = 60_000;
const HALF = { key: "ab", receipt: "held:", bytes: new Uint8Array(64 * 1024 * 1024) };

function setUp() {
  const time = { nowMs: 0 };
  const now = () => time.nowMs;
  return { time, streamed: new StreamedObjects({ monotonicMs: now, wallMs: now }) };
}

test("a full worker drops no object, and has room again once one is stored", () => {
  const { streamed } = setUp();
  for (const fileId of [1n, 1n, 2n]) {
    assert.equal(streamed.hasRoom(), true);
    streamed.set(fileId, HALF);
  }
  assert.equal(streamed.hasRoom(), false);
  assert.equal(streamed.get(1n)?.bytes, HALF.bytes);
  streamed.delete(2n);
  assert.equal(streamed.hasRoom(), true);
});

test("an object expires unless the leader asks for it", () => {
  const { time, streamed } = setUp();
  for (const fileId of [1n, 2n]) streamed.set(fileId, HALF);
  time.nowMs = 9 * MINUTE_MS;
  streamed.get(1n);
  time.nowMs = 11 * MINUTE_MS;
  assert.equal(streamed.hasRoom(), true);
  assert.deepEqual([streamed.holdsSince(0), streamed.holdsSince(10 * MINUTE_MS)], [true, false]);
  assert.deepEqual([streamed.get(1n)?.key, streamed.get(2n)], ["ab", undefined]);
});
