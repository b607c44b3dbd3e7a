import assert from "node:assert/strict";
import { test } from "node:test";
import { allowedBlock, blockUrlPath } from "./block_url.ts";

const SECRET = Buffer.alloc(32, 1);

function allowed(url: string, nowMs: number, secret = SECRET): bigint | null {
  const { pathname, searchParams } = new URL(url, "http://worker");
  return allowedBlock(pathname, searchParams, secret, nowMs);
}

test("allowedBlock() takes what blockUrlPath() made, until its time is over", () => {
  const url = blockUrlPath(1234567890123456789n, 1000, SECRET);
  assert.equal(allowed(url, 999), 1234567890123456789n);
  assert.equal(allowed(url, 1000), null);
  assert.equal(allowed(url, 999, Buffer.alloc(32, 2)), null);
  assert.equal(allowed(url.replace("1234567890", "1234567891"), 999), null);
  assert.equal(allowed(url.replace("expires=1000", "expires=2000"), 999), null);
  for (const bad of ["/edge/block/", "/edge/block/x?expires=9&signature=", "/edge/block/1"])
    assert.equal(allowed(bad, 0), null);
});
