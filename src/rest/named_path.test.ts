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
    const found = namedPath(searchOf(path, "&recursive=True"), "ufsFullPath", idOf(path), true);
    assert.equal(found, path);
  }
});

test("a path that was cut is refused for changes", () => {
  const search = searchOf("/data#old", "&recursive=True");
  assert.throws(() => namedPath(search, "ufsFullPath", idOf("/data#old"), true), /means another/);
  assert.equal(namedPath(search, "ufsFullPath", idOf("/data#old"), false), "/data");
});

test("without a hash, the usual reading counts", () => {
  assert.equal(namedPath("?ufsFullPath=/a%20b&x=1", "ufsFullPath", "1", true), "/a b");
  assert.throws(() => namedPath("?x=1", "ufsFullPath", "1", true), /ufsFullPath= is missing/);
});

test("a new name, which has no hash, ends at the next parameter only", () => {
  for (const rest of ["", "&recursive=False&forced=True"])
    assert.equal(newName(`?srcPath=/a&dstPath=/R&D%20x.csv${rest}`), "/R&D x.csv");
  assert.equal(newName("?dstPath=/b&srcPath=/a"), "/b");
  assert.throws(() => newName("?srcPath=/a"), /dstPath= is missing/);
});
