import assert from "node:assert/strict";
import { test } from "node:test";
import { noteFor, Versions } from "./s3_versions.ts";

const A = { key: "d/a", etag: "0cc175b9c0f1b6a831c399e269772661", lengthBytes: 1 };
const B = { key: "d/ü", etag: "x-2", lengthBytes: 2 ** 40 };
/** Written by the first build with such notes. Every later one must read it. */
const NOTE = "1270b4677bbf41f092f721a8b";

test("a note of copied versions stays readable", () => {
  assert.equal(noteFor([A, B]), NOTE);
  const versions = new Versions();
  versions.addNoted(NOTE);
  assert.ok(versions.has(A) && versions.has(B));
  assert.ok(!versions.has({ ...A, etag: "other" }) && !versions.has({ ...B, lengthBytes: 5 }));
});

test("notes of the first release, and of later formats, name no versions", () => {
  const versions = new Versions();
  for (const note of ["", `2${noteFor([A]).slice(1)}`]) versions.addNoted(note);
  assert.ok(!versions.has(A));
});
