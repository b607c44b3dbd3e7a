import assert from "node:assert/strict";
import { test } from "node:test";
import { topmost } from "./cache.ts";

test("topmost() leaves out all paths below others, whatever lies beside those", () => {
  const paths = ["/a/b/c", "/a", "/a-old", "/a/b", "/a.txt", "/a b/c", "/b/c"];
  assert.deepEqual([...topmost(paths)].sort(), ["/a", "/a b/c", "/a-old", "/a.txt", "/b/c"]);
  assert.deepEqual(topmost(["/x", "/"]), ["/"]);
});
