import assert from "node:assert/strict";
import { test } from "node:test";
import { amazonBucketAt } from "./bucket_urls.ts";

test("amazonBucketAt() knows the addresses that people copy", () => {
  for (const url of [
    "https://acme.data.s3.amazonaws.com/my%20data/",
    "https://acme.data.s3.eu-west-1.amazonaws.com/my%20data",
    "https://s3-eu-west-1.amazonaws.com/acme.data/my%20data",
    "https://eu-west-1.console.aws.amazon.com/s3/buckets/acme.data?prefix=my+data/",
  ])
    assert.equal(amazonBucketAt(url), "s3://acme.data/my data", url);
  assert.equal(amazonBucketAt("https://example.com/s3/buckets/a"), null);
});
