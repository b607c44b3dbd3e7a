/**
 * A partly mounted bucket cannot be created again. One that an earlier release has created has the
 * keys of both.
 * @module
 */
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { type ListObjectsV2CommandInput, paginateListObjectsV2, S3 } from "@aws-sdk/client-s3";
import { FileSystem } from "../../src/client/file_system.ts";
import { FakeS3 } from "../../src/ufs/s3/s3_fixture.ts";
import { LocalCluster } from "./local_cluster.ts";
import { S3Proxy } from "./s3_proxy.ts";

const Bucket = "bucket";
const OWN = ["a/before", "a/data-2", "a/later", "result"];
const MOUNTED = ["a/data/", "a/data/new", "a/data/old"];
const store = new FakeS3();
let cluster: LocalCluster;
let proxy: S3Proxy;
let s3: S3;

const read = async (Key: string) => (await s3.getObject({ Bucket, Key })).Body?.transformToString();

async function list(query: Partial<ListObjectsV2CommandInput>, pageSize = 1) {
  const found: unknown[] = [];
  const pages = paginateListObjectsV2({ client: s3, pageSize }, { Bucket, ...query });
  for await (const { Contents = [], CommonPrefixes = [] } of pages)
    found.push(...Contents.map(({ Key }) => Key), ...CommonPrefixes.map(({ Prefix }) => Prefix));
  return found;
}

before(async () => {
  await store.start();
  store.put("a/data/old", "old");
  const definitions = [
    "s3a.accessKeyId=key",
    "s3a.secretKey=topsecret",
    `alluxio.underfs.s3.endpoint=${store.options.endpoint}`,
  ];
  cluster = await LocalCluster.start({ masters: 1, workers: 1, definitions });
  assert.equal((await cluster.cli("fs", "mount", "/data", "s3://bucket/a/data")).exit, 0);
  proxy = await S3Proxy.start(cluster, "rockpool.s3.mounted.buckets.enabled=true");
  const credentials = { accessKeyId: cluster.user, secretAccessKey: proxy.secret };
  s3 = new S3({ endpoint: proxy.endpoint, region: "us-east-1", forcePathStyle: true, credentials });
});

after(async () => {
  s3?.destroy();
  await proxy?.stop();
  await cluster?.stop();
  store.stop();
});

test("CreateBucket does not send other keys to another store", async () => {
  await assert.rejects(s3.createBucket({ Bucket }), { name: "BucketAlreadyOwnedByYou" });
  await assert.rejects(s3.putObject({ Bucket, Key: "result", Body: "x" }), {
    name: "AccessDenied",
  });
});

test("a directory beside the mounts is served", async (t) => {
  const files = await FileSystem.connect({ masters: cluster.masters });
  t.after(() => files.close());
  const xattr = new Map([["rockpool.s3.beside", Buffer.from("1")]]);
  await files.createDirectory("/bucket", { xattr });
  const isServed = () =>
    read("result")
      .catch(({ name }: Error) => name)
      .then((name) => name === "NoSuchKey");
  await cluster.until("the gateway knows the directory", isServed);
});

test("mounted keys stay in the store, and the others go to the directory", async () => {
  for (const Key of [...OWN, "a/data/new"]) {
    await s3.putObject({ Bucket, Key, Body: Key });
    assert.equal(await read(Key), Key);
  }
  assert.equal(await read("a/data/old"), "old");
  assert.deepEqual(Object.keys(store.texts), ["a/data/new", "a/data/old"]);
  assert.equal((await cluster.cli("fs", "cat", "/bucket/result")).stdout, "result");
});

test("listings merge both, and leave out what a mount covers", async () => {
  assert.equal((await cluster.cli("fs", "mkdir", "/bucket/a/data/covered")).exit, 0);
  for (const pageSize of [1, 1000]) {
    assert.deepEqual(await list({}, pageSize), [...OWN, ...MOUNTED].sort());
    assert.deepEqual((await list({ Delimiter: "/" }, pageSize)).sort(), ["a/", "result"]);
  }
  assert.deepEqual(await list({ Delimiter: "/", Prefix: "a/d" }), ["a/data-2", "a/data/"]);
  assert.deepEqual(await list({ Prefix: "a/data/" }), MOUNTED);
  assert.deepEqual(await list({ Prefix: "r" }), ["result"]);
  assert.equal((await cluster.cli("fs", "rm", "-R", "/bucket/a/data")).exit, 0);
});

test("both take uploads in parts, and object locks", async () => {
  const ObjectLockConfiguration = { ObjectLockEnabled: "Enabled" } as const;
  await s3.putObjectLockConfiguration({ Bucket, ObjectLockConfiguration });
  for (const Key of ["result", "a/data/new"]) {
    const object = { Bucket, Key, ObjectLockLegalHoldStatus: "ON" } as const;
    const { UploadId } = await s3.createMultipartUpload(object);
    assert.equal((await s3.listMultipartUploads({ Bucket })).Uploads?.[0]?.Key, Key);
    const { ETag } = await s3.uploadPart({ ...object, UploadId, PartNumber: 1, Body: "part" });
    const MultipartUpload = { Parts: [{ PartNumber: 1, ETag }] };
    await s3.completeMultipartUpload({ ...object, UploadId, MultipartUpload });
    assert.equal(await read(Key), "part");
    await assert.rejects(s3.deleteObject(object), /object lock/);
    await s3.putObjectLegalHold({ ...object, LegalHold: { Status: "OFF" } });
  }
});

test("deleting it removes only the directory", async () => {
  await assert.rejects(s3.deleteBucket({ Bucket }), { name: "BucketNotEmpty" });
  for (const Key of OWN) await s3.deleteObject({ Bucket, Key });
  await s3.deleteBucket({ Bucket });
  assert.deepEqual(await list({}), MOUNTED);
  await assert.rejects(read("result"), { name: "AccessDenied" });
});
