/**
 * Access to the S3 API with real processes: private objects, and uploads from web pages.
 * @module
 */
import assert from "node:assert/strict";
import { createHash, createHmac, randomBytes } from "node:crypto";
import { after, before, describe, test } from "node:test";
import {
  CompleteMultipartUploadCommand,
  CopyObjectCommand,
  CreateBucketCommand,
  CreateMultipartUploadCommand,
  DeleteBucketCorsCommand,
  GetBucketCorsCommand,
  GetObjectAclCommand,
  GetObjectCommand,
  ListObjectsV2Command,
  PutBucketCorsCommand,
  PutObjectCommand,
  type PutObjectCommandInput,
  type S3Client,
  UploadPartCommand,
} from "@aws-sdk/client-s3";
import { signV2 } from "../../src/front_ends/s3/auth/signature_v2.ts";
import { LocalCluster } from "./local_cluster.ts";
import { S3Proxy } from "./s3_proxy.ts";

const Bucket = "open";
const ACL = "private";
const LARGE = randomBytes(2_000_000);

describe("access to the S3 API", () => {
  let cluster: LocalCluster;
  let proxy: S3Proxy;
  let client: S3Client;

  const asGuest = (path: string, init: RequestInit = {}) =>
    fetch(`${proxy.endpoint}/${path}`, init);

  before(async () => {
    cluster = await LocalCluster.start({ masters: 1, workers: 1 });
    proxy = await S3Proxy.start(cluster, "rockpool.s3.anonymous.user=guest");
    client = proxy.connect();
    await client.send(new CreateBucketCommand({ Bucket }));
    await client.send(new CreateBucketCommand({ Bucket: "closed", ACL }));
  });
  after(async () => {
    client?.destroy();
    await proxy?.stop();
    await cluster?.stop();
  });

  test("the ACL private keeps others out, however the object is written", async () => {
    for (const Key of ["plain", "replaced"])
      await client.send(new PutObjectCommand({ Bucket, Key, Body: "a" }));
    for (const [Key, Body] of Object.entries({
      small: "a",
      large: LARGE,
      replaced: "b",
      self: "a",
    }))
      await client.send(new PutObjectCommand({ Bucket, Key, Body, ACL }));
    await client.send(
      new CopyObjectCommand({ Bucket, Key: "copy", CopySource: "open/plain", ACL }),
    );
    await client.send(
      new CopyObjectCommand({
        Bucket,
        Key: "self",
        CopySource: "open/self",
        ACL: "bucket-owner-full-control",
        MetadataDirective: "REPLACE",
      }),
    );
    const { UploadId } = await client.send(
      new CreateMultipartUploadCommand({ Bucket, Key: "parts", ACL }),
    );
    const upload = { Bucket, Key: "parts", UploadId };
    const { ETag } = await client.send(
      new UploadPartCommand({ ...upload, PartNumber: 1, Body: "a" }),
    );
    const MultipartUpload = { Parts: [{ PartNumber: 1, ETag }] };
    await client.send(new CompleteMultipartUploadCommand({ ...upload, MultipartUpload }));
    assert.equal((await asGuest("open/plain")).status, 200);
    for (const key of ["small", "large", "replaced", "copy", "self", "parts"])
      assert.equal((await asGuest(`open/${key}`)).status, 403, key);
    assert.equal((await asGuest("closed")).status, 403);
  });

  test("an overwrite keeps a private object private, unless it asks for a public one", async () => {
    const put = (Key: string, more: Partial<PutObjectCommandInput> = {}) =>
      client.send(new PutObjectCommand({ Bucket, Key: `over/${Key}`, Body: "a", ...more }));
    const closed = ["small", "large", "owner", "copy", "parts"];
    for (const key of [...closed, "public"]) await put(key, { ACL });
    for (const key of ["small", "public", "shared", "shared"])
      await put(key, key === "public" ? { ACL: "public-read" } : {});
    await put("large", { Body: LARGE });
    await put("owner", { ACL: "bucket-owner-full-control" });
    await client.send(
      new CopyObjectCommand({ Bucket, Key: "over/copy", CopySource: "open/over/shared" }),
    );
    const object = { Bucket, Key: "over/parts" };
    const { UploadId } = await client.send(new CreateMultipartUploadCommand(object));
    const upload = { ...object, UploadId };
    const { ETag } = await client.send(
      new UploadPartCommand({ ...upload, PartNumber: 1, Body: "b" }),
    );
    const MultipartUpload = { Parts: [{ PartNumber: 1, ETag }] };
    await client.send(new CompleteMultipartUploadCommand({ ...upload, MultipartUpload }));
    for (const key of closed) assert.equal((await asGuest(`open/over/${key}`)).status, 403, key);
    for (const key of ["public", "shared"])
      assert.equal(await (await asGuest(`open/over/${key}`)).text(), "a", key);
    const { Body } = await client.send(new GetObjectCommand({ Bucket, Key: "over/large" }));
    assert.ok(LARGE.equals((await Body?.transformToByteArray()) ?? Buffer.alloc(0)));
  });

  test("a private directory key closes nothing, and its ACL says so", async () => {
    const grantsIn = async (Bucket: string) => {
      await client.send(new PutObjectCommand({ Bucket, Key: "folder/", Body: "", ACL }));
      const { Grants } = await client.send(new GetObjectAclCommand({ Bucket, Key: "folder/" }));
      return Grants?.map(({ Permission }) => Permission);
    };
    assert.deepEqual(await grantsIn(Bucket), ["FULL_CONTROL", "READ"]);
    assert.deepEqual(await grantsIn("closed"), ["FULL_CONTROL"]);
    await client.send(new PutObjectCommand({ Bucket, Key: "folder/file", Body: "shared" }));
    assert.equal(await (await asGuest("open/folder/file")).text(), "shared");
  });

  test("a URL of signature version 2 takes only the body of its signed checksum", async () => {
    const name = "x-amz-checksum-sha256";
    const checksum = createHash("sha256").update("right").digest("base64");
    const Expires = "9999999999";
    const signed = `PUT\n\n\n${Expires}\n${name}:${checksum}\n/open/summed`;
    const Signature = createHmac("sha1", proxy.secret).update(signed).digest("base64");
    const query = new URLSearchParams({
      AWSAccessKeyId: cluster.user,
      Expires,
      Signature,
      [name]: checksum,
    });
    const put = (text: string) =>
      asGuest(`open/summed?${query}`, { method: "PUT", body: Buffer.from(text) });
    assert.equal((await put("wrong")).status, 400);
    assert.equal((await put("right")).status, 200);
  });

  test("CORS rules answer preflights and mark errors, until they are deleted", async () => {
    const [Bucket, origin] = ["closed", "https://app.example"];
    const headers = { origin, "access-control-request-method": "PUT" };
    const answerTo = async (method: string) => {
      const response = await asGuest("closed/a", { method, headers });
      return [response.status, response.headers.get("access-control-allow-origin")];
    };
    const CORSRules = [{ AllowedOrigins: [origin], AllowedMethods: ["PUT"] }];
    await client.send(new PutBucketCorsCommand({ Bucket, CORSConfiguration: { CORSRules } }));
    assert.deepEqual(
      (await client.send(new GetBucketCorsCommand({ Bucket }))).CORSRules,
      CORSRules,
    );
    assert.deepEqual(await answerTo("OPTIONS"), [200, origin]);
    assert.deepEqual(await answerTo("PUT"), [403, origin]);
    for (let times = 0; times < 2; times++)
      await client.send(new DeleteBucketCorsCommand({ Bucket }));
    assert.deepEqual(await answerTo("OPTIONS"), [403, null]);
    await assert.rejects(client.send(new GetBucketCorsCommand({ Bucket })), {
      name: "NoSuchCORSConfiguration",
    });
  });

  test("a form stores a large file, and one above its limit leaves the old object", async () => {
    const conditions = [
      { bucket: Bucket },
      { key: "form" },
      ["content-length-range", 0, LARGE.length],
    ];
    const policy = btoa(JSON.stringify({ expiration: "2100-01-01T00:00:00Z", conditions }));
    const { user } = cluster;
    const signature = signV2({ id: user, user, secret: proxy.secret }, policy);
    const post = async (file: Blob) => {
      const body = new FormData();
      const fields = { key: "form", AWSAccessKeyId: user, policy, signature, file };
      for (const [name, value] of Object.entries(fields)) body.append(name, value);
      return (await asGuest(Bucket, { method: "POST", body })).status;
    };
    assert.equal(await post(new Blob([LARGE])), 204);
    assert.equal(await post(new Blob(["x", LARGE])), 400);
    assert.ok(LARGE.equals(Buffer.from(await (await asGuest("open/form")).arrayBuffer())));
  });

  test("the listing of a whole bucket has an empty Prefix", async () => {
    assert.equal((await client.send(new ListObjectsV2Command({ Bucket }))).Prefix, "");
  });
});
