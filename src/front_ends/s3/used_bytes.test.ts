import assert from "node:assert/strict";
import { test } from "node:test";
import { freeUsed } from "./used_bytes.ts";

test("used bytes give their memory back, unless others are in it", () => {
  const own = Buffer.from(new ArrayBuffer(100));
  freeUsed(own);
  assert.equal(own.length, 0);
  const shared = Buffer.from(new ArrayBuffer(100)).subarray(0, 99);
  freeUsed(shared);
  assert.equal(shared.length, 99);
  freeUsed(Buffer.alloc(0));
});
