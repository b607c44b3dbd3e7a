/**
 * Listings of the S3 API at odd markers, and of directories that are closed to the user.
 * @module
 */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import {
  CreateBucketCommand,
  CreateMultipartUploadCommand,
  ListMultipartUploadsCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  type S3Client,
} from "@aws-sdk/client-s3";
import { LocalCluster } from "./local_cluster.ts";
import { S3Proxy } from "./s3_proxy.ts";

const Bucket = "lake";

describe("S3 listings", () => {
  let cluster: LocalCluster;
  let proxy: S3Proxy;
  let client: S3Client;

  const put = (Key: string) => client.send(new PutObjectCommand({ Bucket, Key, Body: "x" }));

  before(async () => {
    cluster = await LocalCluster.start({ masters: 1, workers: 1 });
    proxy = await S3Proxy.start(cluster, "rockpool.s3.anonymous.user=guest");
    client = proxy.connect();
    await client.send(new CreateBucketCommand({ Bucket }));
  });
  after(async () => {
    await proxy?.stop();
    client?.destroy();
    await cluster?.stop();
  });

  test("a marker that begins with dots adds no key", async () => {
    for (const key of ["..data", "z"]) await put(key);
    const { Contents } = await client.send(
      new ListObjectsV2Command({ Bucket, StartAfter: "..data" }),
    );
    assert.deepEqual(
      Contents?.map(({ Key }) => Key),
      ["z"],
    );
  });

  test("a listing that reaches into a closed directory is refused", async () => {
    await put("closed/a");
    assert.equal((await cluster.cli("fs", "chmod", "700", `/${Bucket}/closed`)).exit, 0);
    const statuses = ["closed/", "closed/a", "missing/", "", "&delimiter=/"].map(async (prefix) => {
      const answer = await fetch(`${proxy.endpoint}/${Bucket}?prefix=${prefix}`);
      await answer.text();
      return answer.status;
    });
    assert.deepEqual(await Promise.all(statuses), [403, 403, 200, 403, 200]);
  });

  test("pages of uploads go on after a common prefix", async () => {
    for (const Key of ["d/a", "d/b", "e/a"])
      await client.send(new CreateMultipartUploadCommand({ Bucket, Key }));
    const query = { Bucket, Delimiter: "/", MaxUploads: 1 };
    let page = await client.send(new ListMultipartUploadsCommand(query));
    while (page.IsTruncated === true) {
      const markers = { KeyMarker: page.NextKeyMarker, UploadIdMarker: page.NextUploadIdMarker };
      page = await client.send(new ListMultipartUploadsCommand({ ...query, ...markers }));
    }
    assert.deepEqual(page.CommonPrefixes, [{ Prefix: "e/" }]);
    page = await client.send(new ListMultipartUploadsCommand({ ...query, KeyMarker: "d/" }));
    assert.deepEqual(page.CommonPrefixes, [{ Prefix: "e/" }]);
  });
});
