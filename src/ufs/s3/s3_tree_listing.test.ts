import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { S3TreeLister } from "./s3_tree_listing.ts";

/** A bucket with these keys in this order. One that cannot seek sends the pages before `after`. */
function bucketOf(keys: readonly string[], { pageKeys = 1000, canSeek = true } = {}) {
  return {
    pageCount: 0,
    async *list(prefix: string, { after = "" } = {}) {
      const found = keys.filter((key) => key.startsWith(prefix) && (!canSeek || key > after));
      for (let at = 0; at === 0 || at < found.length; at += pageKeys) {
        this.pageCount += 1;
        const page = found.slice(at, at + pageKeys).filter((key) => key > after);
        const objects = page.map((key) => ({ key, lengthBytes: 0, lastModifiedMs: 0, etag: "" }));
        yield { objects, prefixes: [] };
      }
    },
  };
}

const keysOf = (count: number, keyAt: (index: number) => string) =>
  Array.from({ length: count }, (_, index) => keyAt(index)).sort();

test("each directory of a flat listing has exactly its children, for any keys and pages", () => {
  const name = fc.constantFrom("a", "a-b", "a.b", "a0", "b");
  const path = fc.array(name, { minLength: 1, maxLength: 3 }).map((names) => names.join("/"));
  const key = fc.tuple(path, fc.constantFrom("", "", "/")).map((parts) => parts.join(""));
  const keys = fc.uniqueArray(key, { size: "medium" }).map((some) => some.toSorted());
  const first = fc.oneof(
    fc.constant(""),
    path.map((one) => `${one}/`),
  );
  const store = fc.record({ pageKeys: fc.integer({ min: 1, max: 20 }), canSeek: fc.boolean() });
  return fc.assert(
    fc.property(keys, first, store, async (keys, first, store) => {
      const below = (prefix: string) =>
        keys.filter((one) => one.startsWith(prefix) && one > prefix);
      const found = await new S3TreeLister(bucketOf(keys, store)).list({ top: "", first });
      assert.ok(found.has(first) || below(first).length === 0);
      for (const [prefix, children] of found) {
        const within = keys.filter((one) => one.startsWith(prefix));
        const names = within.map((one) => one.slice(prefix.length).split("/"));
        assert.deepEqual(
          [children?.objects.map(({ key }) => key), children?.directories],
          [
            within.filter((_, at) => names[at]?.length === 1),
            [...new Set(names.filter(({ length }) => length > 1).map(([name]) => name))],
          ],
        );
      }
    }),
  );
});

test("a flat listing stops after five pages of a large tree", async () => {
  const bucket = bucketOf(keysOf(9000, (index) => `t/${index % 900}/${index}`));
  const found = await new S3TreeLister(bucket).list({ top: "t/", first: "t/" });
  assert.deepEqual([bucket.pageCount, found.get("t/"), found.size], [5, null, 500]);
});

test("a flat listing stops after one page of a large directory", async () => {
  const bucket = bucketOf(keysOf(3000, (index) => `t/d/${index}`));
  const found = await new S3TreeLister(bucket).list({ top: "t/", first: "t/" });
  assert.deepEqual(
    [bucket.pageCount, Object.fromEntries(found)],
    [1, { "t/": null, "t/d/": null }],
  );
});

test("a store that lists in no order gets one flat listing, which is not used", async () => {
  const bucket = bucketOf(["a/1", "b/1", "a/2"]);
  const lister = new S3TreeLister(bucket);
  for (const first of ["", "a/"]) assert.equal((await lister.list({ top: "", first })).size, 0);
  assert.equal(bucket.pageCount, 1);
});
