import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { FakeS3 } from "./s3_fixture.ts";
import { S3UnderFileSystem } from "./s3_ufs.ts";

const NOTES = new Map([
  ["label", "cat"],
  ["lineage", "{}"],
]);

async function annotated(t: TestContext) {
  const s3 = new FakeS3();
  await s3.start();
  t.after(() => s3.stop());
  s3.etag = "0123-2"; // as Amazon gives it to an object of two parts
  s3.put("d/f", "more than one part");
  s3.annotations = new Map([["d/f", NOTES]]);
  s3.removeMany = s3.removeVersions;
  return { s3, store: new S3UnderFileSystem("/", { ...s3.options, copyPartBytes: 10 }) };
}

for (const [from, to, key] of [
  ["/d/f", "/g", "g"],
  ["/d", "/e", "e/f"],
] as const)
  test(`the multipart copy of ${from} gets the annotations before its original goes`, async (t) => {
    const { s3, store } = await annotated(t);
    s3.gate = ({ method }, { searchParams }) =>
      method === "PUT" && searchParams.get("annotationName") === "lineage"
        ? { status: 503, code: "ServiceUnavailable" }
        : null;
    await assert.rejects(store.rename(from, to), { status: "UNAVAILABLE" });
    assert.ok(s3.objects.has("d/f"));
    s3.gate = () => null;
    await store.rename(from, to);
    assert.deepEqual([s3.objects.has("d/f"), s3.annotations?.get(key)], [false, NOTES]);
  });
