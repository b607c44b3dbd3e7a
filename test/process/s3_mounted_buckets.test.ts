/**
 * Through the S3 API, a mounted bucket keeps its name and keys.
 * @module
 */
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { type ListObjectsV2CommandInput, paginateListObjectsV2, S3 } from "@aws-sdk/client-s3";
import { FakeS3 } from "../../src/ufs/s3/s3_fixture.ts";
import { LocalCluster } from "./local_cluster.ts";
import { S3Proxy } from "./s3_proxy.ts";

const Bucket = "bucket";
const KEYS = ["a/one/x", "a/one/y", "a/two/z", "root/top"];
const store = new FakeS3();
let cluster: LocalCluster;
let proxy: S3Proxy;
let s3: S3;
let definitions: readonly string[];

const read = async (Bucket: string, Key: string) =>
  (await s3.getObject({ Bucket, Key })).Body?.transformToString();

async function list(query: Partial<ListObjectsV2CommandInput>) {
  const found: unknown[] = [];
  for await (const { Contents = [], CommonPrefixes = [] } of paginateListObjectsV2(
    { client: s3, pageSize: 1 },
    { Bucket, ...query },
  ))
    found.push(...Contents.map(({ Key }) => Key), ...CommonPrefixes.map(({ Prefix }) => Prefix));
  return found;
}

before(async () => {
  await store.start();
  definitions = [
    "s3a.accessKeyId=key",
    "s3a.secretKey=topsecret",
    `alluxio.underfs.s3.endpoint=${store.options.endpoint}`,
    "alluxio.master.mount.table.root.ufs=s3://bucket/root",
  ];
  cluster = await LocalCluster.start({ masters: 1, workers: 1, definitions });
  for (const name of ["one", "two"])
    assert.equal((await cluster.cli("fs", "mount", `/${name}`, `s3://bucket/a/${name}`)).exit, 0);
  proxy = await S3Proxy.start(cluster, "rockpool.s3.mounted.buckets.enabled=true");
  const credentials = { accessKeyId: cluster.user, secretAccessKey: proxy.secret };
  s3 = new S3({ endpoint: proxy.endpoint, region: "us-east-1", forcePathStyle: true, credentials });
  for (const Key of KEYS) await s3.putObject({ Bucket, Key, Body: Key });
});

after(async () => {
  s3?.destroy();
  await proxy?.stop();
  await cluster?.stop();
  await store.stop();
});

test("objects have their keys in the store, and both names here", async () => {
  for (const key of KEYS) assert.ok(store.objects.has(key), key);
  assert.equal(await read(Bucket, "root/top"), "root/top");
  assert.equal(await read("one", "x"), "a/one/x");
});

test("listings join the mounts, and show each object once", async () => {
  const all = [...KEYS, "a/one/", "a/two/", "root/"].sort();
  assert.deepEqual(await list({}), all);
  assert.equal(await read(Bucket, "a/one/"), "");
  assert.deepEqual(await list({ StartAfter: "a/one/x" }), all.slice(2));
  assert.deepEqual(await list({ Delimiter: "/" }), ["a/", "root/"]);
  assert.deepEqual(await list({ Delimiter: "/", Prefix: "a/" }), ["a/one/", "a/two/"]);
  assert.deepEqual(await list({ Delimiter: "/", Prefix: "root/" }), ["root/", "root/top"]);
  assert.deepEqual(await list({ Prefix: "a/one/y" }), ["a/one/y"]);
});

test("a part is copied from one mount into another", async () => {
  const object = { Bucket, Key: "a/two/copy" };
  const { UploadId } = await s3.createMultipartUpload(object);
  assert.equal((await s3.listMultipartUploads({ Bucket })).Uploads?.[0]?.Key, object.Key);
  const { CopyPartResult } = await s3.uploadPartCopy({
    ...object,
    UploadId,
    PartNumber: 1,
    CopySource: "bucket/a/one/x",
  });
  const Parts = [{ PartNumber: 1, ETag: CopyPartResult?.ETag }];
  await s3.completeMultipartUpload({ ...object, UploadId, MultipartUpload: { Parts } });
  assert.equal(await read("two", "copy"), "a/one/x");
  await s3.deleteObject(object);
  assert.equal(store.objects.has(object.Key), false);
});

test("a copy onto an object's other name is one onto itself", () =>
  assert.rejects(s3.copyObject({ Bucket, Key: "a/one/x", CopySource: "one/x" }), /to itself/));

test("keys outside the mounts are refused, and the mounts stay", async () => {
  for (const Key of ["a/other", "root/one/x", "root/bucket/x"]) {
    await assert.rejects(read(Bucket, Key), { name: "AccessDenied" });
    await assert.rejects(s3.deleteObject({ Bucket, Key }), { name: "AccessDenied" });
  }
  await assert.rejects(list({ Prefix: "b/" }), { name: "AccessDenied" });
  await assert.rejects(s3.createBucket({ Bucket }), { name: "BucketAlreadyOwnedByYou" });
  await assert.rejects(s3.deleteBucket({ Bucket }), { name: "AccessDenied" });
  await s3.deleteObject({ Bucket, Key: "a/one/" });
  assert.equal(await read(Bucket, "a/one/x"), "a/one/x");
});

test("a new object costs only its PUT, and an old one is still replaced", async () => {
  const Key = "a/two/unlisted/counted";
  store.put("a/two/unlisted/theirs", "theirs");
  assert.equal(await read(Bucket, "a/two/unlisted/theirs"), "theirs");
  const asked: string[] = [];
  store.gate = ({ method }, { pathname, searchParams }) => {
    const key = searchParams.get("prefix") ?? pathname;
    if (key.includes(Key)) asked.push(method ?? "");
    return null;
  };
  await s3.putObject({ Bucket, Key, Body: "new" });
  assert.deepEqual(asked, ["PUT"]);
  await s3.putObject({ Bucket, Key, Body: "newer" });
  assert.equal(store.texts[Key], "newer");
});

test("an object replaces one that the cluster has not seen, also in a listed directory", async () => {
  for (const directory of ["a/two", "a/two/unlisted"])
    for (const Body of ["ours", "o".repeat(2 << 20)]) {
      const Key = `${directory}/unseen${Body.length}`;
      store.put(Key, "theirs");
      await s3.putObject({ Bucket, Key, Body });
      assert.ok(store.texts[Key] === Body && (await read(Bucket, Key)) === Body, Key);
    }
});

test("a listing of keys that an object hides fails", async () => {
  for (const key of ["a/two/twins/d", "a/two/twins/d/x", "a/two/twins/alone"]) store.put(key, "1");
  await assert.rejects(list({ Prefix: "a/two/twins/d/" }), /has the name of an object/);
  assert.deepEqual(await list({ Prefix: "a/two/twins/alone/" }), []);
  for (const key of ["a/two/twins/d", "a/two/twins/d/x"]) store.objects.delete(key);
});

test("a directory of the bucket's name comes first", async () => {
  assert.equal((await cluster.cli("fs", "mkdir", "/bucket")).exit, 0);
  await cluster.until("the directory shows", async () => (await list({})).length === 0);
});

test("a link of s3fs reads as its target, also if it was listed as a file", async () => {
  const notes = { "x-amz-meta-mode": `${0o120777}` };
  store.put("a/one/s3fs/june.csv", "apple,3");
  const link = { bytes: Buffer.from("june.csv"), maker: undefined, notes, modifiedMs: 1000 };
  for (const name of ["looked", "listed"]) store.objects.set(`a/one/s3fs/${name}`, link);
  store.objects.set("a/one/s3fs/uploaded", { ...link, maker: "rockpool" });
  const cat = (name: string) => cluster.cli("fs", "cat", `/one/s3fs/${name}`);
  assert.equal((await cat("looked")).stdout, "apple,3");
  await cluster.cli("fs", "ls", "/one/s3fs");
  assert.notEqual((await cat("listed")).stdout, "june.csv");
  await cluster.cli("fs", "ls", "-f", "/one/s3fs");
  assert.equal((await cat("listed")).stdout, "apple,3");
  assert.equal((await cat("uploaded")).stdout, "june.csv");
  store.put("a/one/s3fs/july.csv", "pear,4");
  store.objects.set("a/one/s3fs/looked", { ...link, bytes: Buffer.from("july.csv") });
  assert.equal((await cluster.cli("fs", "ls", "-f", "/one/s3fs")).exit, 0);
  assert.doesNotMatch((await cat("looked")).stdout, /apple|\.csv/);
});

test("an archived object is reported as such", async () => {
  store.put("a/two/cold", "bytes");
  store.archived.add("a/two/cold");
  await assert.rejects(read("two", "cold"), { name: "InvalidObjectState" });
});

test("cached bytes are served while the bucket cannot tell their headers", async (t) => {
  assert.equal((await cluster.cli("fs", "copyFromLocal", "package.json", "/two/cached")).exit, 0);
  assert.equal((await cluster.cli("fs", "persist", "/two/cached")).exit, 0);
  store.gate = () => ({ status: 500, code: "InternalError" });
  t.after(() => {
    store.gate = () => null;
  });
  assert.match((await read("two", "cached")) ?? "", /"name": "rockpool"/);
});

test("a new master restores a backup from the bucket", async (t) => {
  const { stdout } = await cluster.cli("journal", "backup");
  const uri = /Backup URI +: (s3:.*)/.exec(stdout)?.[1] ?? assert.fail(stdout);
  const restored = await LocalCluster.start({
    masters: 1,
    workers: 1,
    definitions: [...definitions, `alluxio.master.journal.init.from.backup=${uri}`],
  });
  t.after(() => restored.stop());
  assert.match((await restored.cli("fs", "mount")).stdout, /a\/one/);
});
