import assert from "node:assert/strict";
import { test } from "node:test";
import { WrittenVersions } from "./written_versions.ts";

test("a question during a commit gets the version of that commit", async () => {
  const versions = new WrittenVersions();
  let answer = (_: { fingerprint: string }) => {};
  versions.note("/f", 1n, new Promise((resolve) => (answer = resolve)));
  const asked = versions.at("/f", 1n);
  answer({ fingerprint: "new" });
  assert.equal(await asked, "new");
  assert.equal(await versions.at("/other", 1n), null);
});

test("a commit that the store refuses leaves the former version", async () => {
  const versions = new WrittenVersions();
  versions.note("/f", 1n, Promise.resolve({ fingerprint: "first" }));
  versions.note("/f", 2n, Promise.reject(new Error("exists")));
  assert.equal(await versions.at("/f", 1n), "first");
});

test("a version counts only for the file for which it was stored", async () => {
  const versions = new WrittenVersions();
  versions.note("/f", 1n, Promise.resolve({ fingerprint: "md5" }));
  versions.note("/unnamed", undefined, Promise.resolve({ fingerprint: "md5" }));
  assert.equal(await versions.at("/f", 2n), null);
  assert.equal(await versions.at("/unnamed", 2n), null);
  assert.equal(await versions.at("/f", undefined), "md5");
});
