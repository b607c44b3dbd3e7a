import assert from "node:assert/strict";
import { test } from "node:test";
import { WrittenVersions } from "./written_versions.ts";

const NOW_MS = 1_000_000;
const create = () => new WrittenVersions({ wallMs: () => NOW_MS });
const found =
  (fingerprint: string, lastModifiedMs = NOW_MS) =>
  async () => ({ fingerprint, lastModifiedMs });

test("a question during a commit is answered for the version of that commit", async () => {
  const versions = create();
  let answer = (_: { fingerprint: string }) => {};
  versions.note("/f", new Promise((resolve) => (answer = resolve)));
  const asked = versions.isThere("/f", found("new"));
  answer({ fingerprint: "new" });
  assert.equal(await asked, true);
  assert.equal(await versions.isThere("/other", found("new")), false);
});

test("a commit that the store refuses leaves the former version", async () => {
  const versions = create();
  versions.note("/f", Promise.resolve({ fingerprint: "first" }));
  versions.note("/f", Promise.reject(new Error("exists")));
  assert.equal(await versions.isThere("/f", found("first")), true);
});

test("other bytes, and the same ones written later, are a file of others", async () => {
  const versions = create();
  versions.note("/f", Promise.resolve({ fingerprint: "md5" }));
  assert.equal(await versions.isThere("/f", found("other")), false);
  assert.equal(await versions.isThere("/f", found("md5", NOW_MS + 3000)), false);
  assert.equal(await versions.isThere("/f", async () => null), false);
});
