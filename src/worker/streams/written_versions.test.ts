import assert from "node:assert/strict";
import { test } from "node:test";
import { WrittenVersions } from "./written_versions.ts";

test("a question during a commit gets the version of that commit", async () => {
  const versions = new WrittenVersions();
  let answer = (_: { fingerprint: string }) => {};
  versions.note("/f", new Promise((resolve) => (answer = resolve)));
  const asked = versions.at("/f");
  answer({ fingerprint: "new" });
  assert.equal(await asked, "new");
  assert.equal(await versions.at("/other"), null);
});

test("a commit that the store refuses leaves the former version", async () => {
  const versions = new WrittenVersions();
  versions.note("/f", Promise.resolve({ fingerprint: "first" }));
  versions.note("/f", Promise.reject(new Error("exists")));
  assert.equal(await versions.at("/f"), "first");
});
