import assert from "node:assert/strict";
import { test } from "node:test";
import { parseHello, parseRequest } from "./parse_request.ts";

const payload = (value: object) => Buffer.from(JSON.stringify(value));
const ranges = (count: number) => ({
  op: "readMany",
  ranges: Array.from({ length: count }, () => ({ path: "/f", offset: 0, length: 1 })),
});

test("parseRequest() takes as many ranges as the protocol says, and no more", () => {
  const most = parseRequest(payload(ranges(1024)));
  assert.equal(most.op === "readMany" && most.ranges.length, 1024);
  for (const request of [ranges(1025), ranges(0)])
    assert.throws(() => parseRequest(payload(request)), { status: "INVALID_ARGUMENT" });
});

test("parseRequest() gives no list longer than the protocol says", () => {
  for (const [wanted, given] of [
    [2000, 2000],
    [2001, 2000],
    [0, 1],
  ]) {
    const request = parseRequest(payload({ op: "list", path: "/", limit: wanted }));
    assert.equal(request.op === "list" && request.limit, given);
  }
});

test("parseHello() takes tokens of up to 8192 characters", () => {
  const hello = (length: number) => parseHello(payload({ version: 1, token: "t".repeat(length) }));
  assert.equal(hello(8192).token?.length, 8192);
  assert.throws(() => hello(8193), { status: "INVALID_ARGUMENT" });
});
