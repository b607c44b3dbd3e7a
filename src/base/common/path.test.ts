import assert from "node:assert/strict";
import { test } from "node:test";
import { isRockpoolError } from "./errors.ts";
import { childOf, isWithin, nameOf, namesOf, parentOf, parsePath } from "./path.ts";

test("parsePath() normalises slashes and dots", () => {
  assert.equal(parsePath("//a/./b//"), "/a/b");
  assert.equal(parsePath("/"), "/");
});

test("parsePath() refuses relative, parent, NUL and overlong paths", () => {
  const bad = [
    "",
    "a",
    "/a/../b",
    "/a\0b",
    `/${"x".repeat(256)}`,
    `/${"ü".repeat(128)}`,
    "/a".repeat(201),
    `/${"abcdefghi/".repeat(500)}`,
  ];
  for (const input of bad)
    assert.throws(
      () => parsePath(input),
      (error) => isRockpoolError(error, "INVALID_ARGUMENT"),
      input,
    );
});

test("parsePath() refuses half a character, which would name another file", () => {
  assert.equal(parsePath("/\u{1f600}/\ufffd"), "/\ud83d\ude00/\ufffd");
  for (const input of ["/a\ud83d", "/\ude00a", "/\ude00\ud83d", "/\ud83d/\ude00"])
    assert.throws(() => parsePath(input), { message: /half a surrogate pair$/ });
});

test("parsePath() takes names and paths up to their limits, in bytes, and says which is passed", () => {
  const long = `${`/${"ü".repeat(127)}x`.repeat(15)}/${"x".repeat(199)}/${"ü".repeat(27)}x`;
  const cases: readonly (readonly [string, string, RegExp])[] = [
    [`/${"x".repeat(255)}`, "x", /a name is longer than 255 bytes$/],
    [`/${"ü".repeat(127)}x`, "x", /a name is longer than 255 bytes$/],
    ["/a".repeat(200), "/a", /it has more than 200 components$/],
    [long, "x", /it is longer than 4096 bytes$/],
  ];
  for (const [longest, more, message] of cases) {
    assert.equal(parsePath(longest), longest);
    assert.throws(() => parsePath(longest + more), { status: "INVALID_ARGUMENT", message });
  }
});

test("the parts of a path lead back to it", () => {
  const path = parsePath("/a/b/c");
  assert.deepEqual(namesOf(path), ["a", "b", "c"]);
  assert.equal(childOf(parentOf(path), nameOf(path)), path);
  assert.equal(parentOf(parsePath("/")), "/");
});

test("isWithin() compares whole components", () => {
  assert.ok(isWithin(parsePath("/a"), parsePath("/a/b")));
  assert.ok(!isWithin(parsePath("/a"), parsePath("/ab")));
  assert.ok(isWithin(parsePath("/"), parsePath("/x")));
});
