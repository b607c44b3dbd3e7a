import assert from "node:assert/strict";
import { test } from "node:test";
import { keyPath } from "./names.ts";
import { parseRequest } from "./request.ts";

function placeOf(url: string, host = "localhost:39999") {
  const { bucket, key } = parseRequest("GET", url, ["Host", host], ["s3.example.com"]);
  return [bucket, key];
}

test("parseRequest() finds bucket and key in path, host and below Alluxio's base", () => {
  assert.deepEqual(placeOf("/"), [null, null]);
  assert.deepEqual(placeOf("/?x-id=ListBuckets"), [null, null]);
  assert.deepEqual(placeOf("/photos"), ["photos", null]);
  assert.deepEqual(placeOf("/photos/"), ["photos", null]);
  assert.deepEqual(placeOf("/photos/a%20b/c%2Fd/"), ["photos", "a b/c/d/"]);
  assert.deepEqual(placeOf("/api/v1/s3/photos/a"), ["photos", "a"]);
  assert.deepEqual(placeOf("/api/v1/s3"), [null, null]);
  assert.deepEqual(placeOf("/a/b", "photos.s3.example.com:80"), ["photos", "a/b"]);
  assert.deepEqual(placeOf("/", "photos.s3.example.com"), ["photos", null]);
  assert.deepEqual(placeOf("/photos/a", "s3.example.com"), ["photos", "a"]);
  assert.throws(() => placeOf("/photos/%ff"), { code: "InvalidURI" });
});

test("parseRequest() joins repeated headers, and decodes parameters", () => {
  const raw = ["X-Amz-Meta-A", "1", "x-amz-meta-a", "2"];
  const { headers, query } = parseRequest("GET", "/b?prefix=a+b%2B&delete", raw, []);
  assert.equal(headers.get("x-amz-meta-a"), "1,2");
  assert.deepEqual(query, [
    ["prefix", "a b+"],
    ["delete", ""],
  ]);
});

test("keyPath() refuses keys that no path can stand for", () => {
  assert.equal(keyPath("photos", "a/b"), "/photos/a/b");
  assert.equal(keyPath("photos", "a/"), "/photos/a");
  assert.equal(keyPath("a:b", "c"), "/a/b/c");
  for (const key of ["/a", "a//b", "a/../b", ".", "..", "a/./b", ".rockpool-s3-x", "a\0b", "a//"])
    assert.throws(() => keyPath("photos", key), { code: "InvalidArgument" }, key);
  assert.throws(() => keyPath("photos", "x".repeat(256)), { code: "KeyTooLongError" });
  for (const bucket of ["..", "a::b", ".", "a:.."])
    assert.throws(() => keyPath(bucket, "a"), { code: "NoSuchBucket" }, bucket);
});
