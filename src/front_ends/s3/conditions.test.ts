import assert from "node:assert/strict";
import { test } from "node:test";
import { checkWrite, rangeOf, readRefusal, writeCondition } from "./conditions.ts";

const NOW = Date.parse("2026-01-02T00:00:00Z");
const VERSION = { etag: "abc", modifiedMs: NOW };
const EARLIER = new Date(NOW - 60_000).toUTCString();
const LATER = new Date(NOW + 60_000).toUTCString();

test("readRefusal() follows the order of RFC 9110", () => {
  const refusal = (headers: Readonly<Record<string, string>>) =>
    readRefusal(new Map(Object.entries(headers)), VERSION);
  assert.equal(refusal({}), null);
  assert.equal(refusal({ "if-match": '"abc"' }), null);
  assert.equal(refusal({ "if-match": "abc" }), null);
  assert.equal(refusal({ "if-match": '"x", "y"' }), "failed");
  assert.equal(refusal({ "if-match": "*", "if-unmodified-since": EARLIER }), null);
  assert.equal(refusal({ "if-unmodified-since": EARLIER }), "failed");
  assert.equal(refusal({ "if-none-match": '"abc"' }), "notModified");
  assert.equal(refusal({ "if-none-match": '"x"', "if-modified-since": LATER }), null);
  assert.equal(refusal({ "if-modified-since": LATER }), "notModified");
  assert.equal(refusal({ "if-modified-since": EARLIER }), null);
  assert.equal(refusal({ "if-modified-since": "no date" }), null);
});

test("writeCondition() takes If-Match, and If-None-Match: *", () => {
  const condition = (headers: Readonly<Record<string, string>>) =>
    writeCondition(new Map(Object.entries(headers)));
  assert.throws(() => checkWrite(condition({ "if-none-match": "*" }), VERSION), {
    code: "PreconditionFailed",
  });
  checkWrite(condition({ "if-none-match": "*" }), null);
  checkWrite(condition({ "if-match": '"abc"' }), VERSION);
  assert.throws(() => checkWrite(condition({ "if-match": '"x"' }), VERSION), {
    code: "PreconditionFailed",
  });
  assert.throws(() => checkWrite(condition({ "if-match": '"x"' }), null), { code: "NoSuchKey" });
  assert.throws(() => condition({ "if-none-match": '"abc"' }), { code: "NotImplemented" });
});

test("rangeOf() reads single ranges, and ignores what is none", () => {
  const range = (text: string) => {
    const found = rangeOf(text, 100);
    return found === null ? null : [found.startBytes, found.lengthBytes];
  };
  assert.deepEqual(range("bytes=0-9"), [0, 10]);
  assert.deepEqual(range("bytes=90-"), [90, 10]);
  assert.deepEqual(range("bytes=90-1000"), [90, 10]);
  assert.deepEqual(range("bytes=90-9223372036854775806"), [90, 10]);
  assert.deepEqual(range("bytes=-10"), [90, 10]);
  assert.deepEqual(range("bytes=-1000"), [0, 100]);
  for (const text of ["", "bytes=-", "bytes=9-1", "bytes=0-1,3-4", "items=0-1", "bytes=a-b"])
    assert.equal(range(text), null, text);
  for (const text of ["bytes=100-", "bytes=-0", "bytes=9223372036854775806-"])
    assert.throws(() => range(text), { code: "InvalidRange" }, text);
});
