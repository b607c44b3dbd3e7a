import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { namedPath, newName } from "./named_path.ts";

const idOf = (path: string) => createHash("sha256").update(path).digest("hex");
/** The search part as `requests` sends it: without a fragment, illegal characters encoded. */
const searchOf = (path: string, rest = "") =>
  new URL(`http://host/v1/rm/x?ufsFullPath=${path}${rest}`).search;

test("the hash tells which path a request means", () => {
  for (const path of ["/a/b", "/a b", "/R&D.csv", "/a%20b", "/100%", "/a+b", "/é&é=1&c"]) {
    const found = namedPath(searchOf(path, "&recursive=True"), "ufsFullPath", idOf(path));
    assert.equal(found, path);
  }
});

test("a path may have escapes of its own beside those of the package", () => {
  const names = [
    "2024-01-01 00%3A00%3A00",
    "50%25 off",
    "São Paulo%2FSP",
    "%7Bé} %22😀%22",
    "R&D %3F",
  ];
  for (const path of names.map((name) => `/k=${name}/part-0`)) {
    const search = searchOf(path, "&chunkSize=1").replace("}", "%7D");
    assert.equal(namedPath(search, "ufsFullPath", idOf(path)), path);
  }
});

test("a path that did not arrive is refused", () => {
  for (const [path, sent] of Object.entries({ "/data#old": "/data", "/%41": "/A" }))
    assert.throws(() => namedPath(searchOf(sent), "ufsFullPath", idOf(path)), /means another/);
});

test("without a hash, the usual reading counts", () => {
  assert.equal(namedPath("?ufsFullPath=/a%20b&x=1", "ufsFullPath", "1"), "/a b");
  assert.throws(() => namedPath("?x=1", "ufsFullPath", "1"), /ufsFullPath= is missing/);
});

test("a new name, which has no hash, ends at the next parameter only", () => {
  for (const rest of ["", "&recursive=False&forced=True"])
    assert.equal(newName(`?srcPath=/a&dstPath=/R&D%20x.csv${rest}`), "/R&D x.csv");
  assert.equal(newName("?dstPath=/b&srcPath=/a"), "/b");
  assert.throws(() => newName("?srcPath=/a"), /dstPath= is missing/);
});
