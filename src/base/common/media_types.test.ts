import assert from "node:assert/strict";
import { test } from "node:test";
import { typeByExtension } from "./media_types.ts";

test("only the last extension of a file's name gives it a media type", () => {
  const typeOf = (path: string) => typeByExtension(path).get("content-type");
  assert.equal(typeOf("/site/a.min.CSS"), "text/css");
  assert.equal(typeOf("t/0.snappy.parquet"), "application/vnd.apache.parquet");
  for (const path of ["json", "/d/.json", "/a.json/b", "a.", "a.constructor"])
    assert.equal(typeOf(path), undefined, path);
});
