import assert from "node:assert/strict";
import { test } from "node:test";
import { S3Bucket } from "./s3_client.ts";
import { FakeS3 } from "./s3_fixture.ts";

test("behind a proxy the SDK sends all requests, and pages still have digests", async (t) => {
  const s3 = new FakeS3();
  await s3.start();
  t.after(() => s3.stop());
  for (const key of ["d/ä b", "d/e/f"]) s3.put(key, "x");
  let senders: string[] = [];
  s3.gate = ({ url, headers }) => {
    senders.push(`${"amz-sdk-request" in headers ? "sdk" : "direct"} ${url?.startsWith("http:")}`);
    return null;
  };
  const pages = [];
  for (const isBypassed of [true, false]) {
    // The store plays the proxy, too: it gets whole URLs then.
    const proxy = { address: `${s3.options.endpoint}`, source: "", isBypassed: () => isBypassed };
    const bucket = new S3Bucket({ ...s3.options, proxy });
    await bucket.head("d/ä b");
    senders = [];
    const { value: page } = await bucket.list("d/").next();
    assert.equal(await bucket.pageDigest("d/", ""), page.digest ?? assert.fail());
    assert.deepEqual(senders, Array(2).fill(isBypassed ? "direct false" : "sdk true"));
    pages.push(page);
  }
  assert.deepEqual(pages[0], pages[1]);
});
