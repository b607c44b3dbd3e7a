import assert from "node:assert/strict";
import { test } from "node:test";
import { S3Bucket } from "./s3_client.ts";
import { FakeS3 } from "./s3_fixture.ts";
import { pageOf } from "./s3_listing.ts";
import { parseListing, rowsDigestOf } from "./s3_listing_xml.ts";
import { load } from "./s3_loading.ts";
import { sign, type UnsignedRequest } from "./s3_signer.ts";

const listing = (key: string) =>
  `<?xml version="1.0"?>\n<ListBucketResult xmlns="x"><Prefix/><IsTruncated>false</IsTruncated><Contents><Key>${key}</Key><LastModified>1970-01-01T00:00:01.000Z</LastModified><ETag>&#34;e&#34;</ETag><Size>3</Size></Contents><CommonPrefixes><Prefix>d/</Prefix></CommonPrefixes></ListBucketResult>`;

test("a listing's entities are decoded once", () => {
  assert.deepEqual(pageOf(parseListing(listing("&amp;lt;&#x1F600;&#9;")) ?? assert.fail()), {
    objects: [{ key: "&lt;😀\t", lengthBytes: 3, lastModifiedMs: 1000, etag: "e" }],
    prefixes: ["d/"],
  });
});

test("truncated and unusual listings are left to the SDK", () => {
  const whole = listing("a");
  for (let end = 0; end < whole.length; end++)
    assert.equal(parseListing(whole.slice(0, end)), null);
  assert.equal(parseListing(listing("a<![CDATA[b]]>")), null);
  assert.equal(parseListing(whole.replace("<Contents>", '<Contents id="1">')), null);
});

test("the digest of a page ignores its tokens, and nothing else", () => {
  const whole = listing("a");
  const digest = (from = "", to = "") => rowsDigestOf(Buffer.from(whole.replace(from, to)));
  for (const tag of ["StartAfter", "ContinuationToken", "NextContinuationToken"])
    assert.equal(digest("<Prefix/>", `$&<${tag}>t</${tag}>`), digest() ?? assert.fail());
  for (const part of ["false", "d/", "3</", "1970"]) assert.notEqual(digest(part), digest());
  assert.equal(digest("</ListBucketResult>"), undefined);
});

test("signatures equal the SDK's, also after the keys or the day have changed", async () => {
  for (const [secretAccessKey, nowMs] of [
    ["one", 0],
    ["two", 0],
    ["two", 1e12],
  ] as const) {
    const credentials = { accessKeyId: "id", secretAccessKey, sessionToken: "token" };
    const { client } = await load({
      bucket: "b",
      region: "r",
      endpoint: "http://127.0.0.1",
      credentials,
    });
    const request: UnsignedRequest = {
      method: "GET",
      path: "/b/a%20b",
      query: "p=%2F",
      headers: { host: "h", range: "bytes=0-1", "cache-control": "x", "x-amz-meta-a": " b  c" },
    };
    const expected = await (await client.config.signer()).sign(
      { ...request, protocol: "http:", hostname: "h", query: { p: "/" } },
      { signingDate: new Date(nowMs) },
    );
    sign(request, { ...credentials, region: "r", clockOffsetMs: 0 }, nowMs);
    assert.deepEqual(request.headers, expected.headers);
  }
});

test("only the first read goes through the SDK, and later ones get the same answers", async (t) => {
  const s3 = new FakeS3();
  await s3.start();
  t.after(() => s3.stop());
  await new S3Bucket(s3.options).putNew("d/ä b", Buffer.from("x"), "maker");
  for (const read of [
    (one: S3Bucket) => one.head("d/ä b"),
    async (one: S3Bucket) => ({ ...(await one.list("d/").next()).value, digest: "" }),
  ]) {
    const bySdk: boolean[] = [];
    s3.gate = ({ headers }) => {
      bySdk.push("amz-sdk-request" in headers);
      return null;
    };
    const bucket = new S3Bucket(s3.options);
    assert.deepEqual(await read(bucket), await read(bucket));
    assert.equal(await bucket.head("missing"), null);
    assert.deepEqual(bySdk, [true, false, false]);
  }
});
