/**
 * The KMS key that a client of the S3 API asks for is kept on every way into a real store.
 * @module
 */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { IncomingMessage } from "node:http";
import { after, before, describe, test } from "node:test";
import { S3 } from "@aws-sdk/client-s3";
import { FileSystem } from "../../src/client/file_system.ts";
import { LocalCluster } from "../process/local_cluster.ts";
import { S3Proxy } from "../process/s3_proxy.ts";
import { canRunMinio, type Minio, mountOptionsFor, startMinio } from "./minio_server.ts";

const Bucket = "box";
const KMS = {
  ServerSideEncryption: "aws:kms",
  SSEKMSKeyId: "arn:aws:kms:payroll",
  SSEKMSEncryptionContext: btoa('{"team":"hr"}'),
} as const;

describe("uploads with SSE-KMS", { skip: !canRunMinio() }, () => {
  let proxy: S3Proxy | undefined;
  let minio: Minio;
  let cluster: LocalCluster;
  let s3: S3;

  async function restartGateway(writeType: string): Promise<void> {
    s3?.destroy();
    await proxy?.stop();
    rmSync(`${cluster.dir}/proxy`, { recursive: true, force: true });
    proxy = await S3Proxy.start(cluster, `alluxio.proxy.s3.writetype=${writeType}`);
    const credentials = { accessKeyId: cluster.user, secretAccessKey: proxy.secret };
    const { endpoint } = proxy;
    s3 = new S3({ endpoint, region: "us-east-1", forcePathStyle: true, credentials });
  }

  async function fs(...words: string[]): Promise<string> {
    const { exit, stdout, stderr } = await cluster.cli("fs", ...words);
    assert.equal(exit, 0, stdout + stderr);
    return stdout;
  }

  /** Unlike Amazon, MinIO also tells the context, which the SDK does not read. */
  async function assertStored(Key: string, text: string): Promise<void> {
    // With a range, the SDK does not wrap the answer to verify a checksum.
    const Range = text === "" ? undefined : "bytes=0-";
    const { Body } = await minio.client.getObject({ Bucket, Key, Range });
    assert.ok(Body instanceof IncomingMessage);
    const headerOf = (end: string) => Body.headers[`x-amz-server-side-encryption${end}`];
    assert.ok((await Body.transformToString()) === text, Key);
    assert.deepEqual(["", "-aws-kms-key-id", "-context"].map(headerOf), Object.values(KMS), Key);
  }

  before(async () => {
    const key = `payroll:${Buffer.alloc(32, 1).toString("base64")}`;
    minio = await startMinio(Bucket, { MINIO_KMS_SECRET_KEY: key });
    cluster = await LocalCluster.start({ masters: 1, workers: 1 });
    await fs("mount", ...mountOptionsFor(minio.endpoint), "/box", "s3://box/");
    await restartGateway("CACHE_THROUGH");
  });

  after(async () => {
    s3?.destroy();
    await proxy?.stop();
    await cluster?.stop();
    await minio?.stop();
  });

  test("objects of any size have the key, also after repeated renames", async () => {
    const texts = Object.entries({ empty: "", small: "x", large: "x".repeat(9 * 1024 * 1024) });
    for (const [name, Body] of texts) {
      const reply = await s3.putObject({ Bucket, Key: `a/${name}`, Body, ...KMS });
      assert.equal(reply.ServerSideEncryption, "aws:kms");
      await assertStored(`a/${name}`, Body);
    }
    await fs("mv", "/box/a", "/box/b");
    await fs("mv", "/box/b", "/box/c");
    for (const [name, text] of texts) await assertStored(`c/${name}`, text);
    await fs("mv", "/box/c/small", "/box/moved");
    await assertStored("moved", "x");
    await fs("free", "/box/moved");
    assert.equal(await fs("cat", "/box/moved"), "x");
    const { Contents = [] } = await minio.client.listObjectsV2({ Bucket });
    assert.deepEqual(
      Contents.map(({ Key }) => Key),
      ["c/", "c/empty", "c/large", "moved"],
    );
  });

  test("renames, appends and rewrites keep the key of an object that others have written", async (t) => {
    const files = await FileSystem.connect({
      masters: cluster.masters,
      writeType: "CACHE_THROUGH",
    });
    t.after(() => files.close());
    const texts = Object.entries({
      small: "x",
      held: "x".repeat(2 ** 21),
      large: "x".repeat(9 * 2 ** 20),
    });
    for (const [name, Body] of texts)
      await minio.client.putObject({ Bucket, Key: `theirs/${name}`, Body, ...KMS });
    minio.requests.length = 0;
    await files.rename("/box/theirs", "/box/ours");
    // A second copy would mean that the first one had no key.
    assert.equal(minio.requests.filter((one) => one === "PUT /box/ours/small").length, 1);
    for (const [name, text] of texts) {
      await assertStored(`ours/${name}`, text);
      await files.appendFile(`/box/ours/${name}`, "y");
      await assertStored(`ours/${name}`, `${text}y`);
      await files.writeFile(`/box/ours/${name}`, text, { isRewrite: true });
      await files.rename(`/box/ours/${name}`, `/box/${name}`);
      await assertStored(name, text);
    }
  });

  test("a multipart upload has it, and so have its parts", async () => {
    const object = { Bucket, Key: "joined" };
    const { UploadId } = await s3.createMultipartUpload({ ...object, ...KMS });
    const { ETag } = await s3.uploadPart({ ...object, UploadId, PartNumber: 1, Body: "part" });
    await assertStored(`.rockpool-s3-upload-${UploadId}/00001`, "part");
    const MultipartUpload = { Parts: [{ PartNumber: 1, ETag }] };
    await s3.completeMultipartUpload({ ...object, UploadId, MultipartUpload });
    await assertStored("joined", "part");
  });

  test("a copy has it, even one onto itself", async () => {
    await s3.putObject({ Bucket, Key: "plain", Body: "x" });
    for (const Key of ["copy", "plain"]) {
      await s3.copyObject({ Bucket, Key, CopySource: "box/plain", ...KMS });
      await assertStored(Key, "x");
    }
  });

  test("a key that the store lacks fails the upload", async () => {
    const object = { Bucket, Key: "refused" };
    await assert.rejects(
      s3.putObject({ ...object, Body: "x", ...KMS, SSEKMSKeyId: "other" }),
      /check the key/,
    );
    await assert.rejects(minio.client.headObject(object), { name: "NotFound" });
  });

  test("a gateway that writes back stores it at once", async () => {
    await restartGateway("ASYNC_THROUGH");
    await s3.putObject({ Bucket, Key: "d/e/f", Body: "x", ...KMS });
    await assertStored("d/e/f", "x");
  });

  test("a gateway that only caches refuses it", async () => {
    await restartGateway("MUST_CACHE");
    const object = { Bucket, Key: "cached" };
    await assert.rejects(s3.putObject({ ...object, Body: "x", ...KMS }), /only cached/);
    await assert.rejects(s3.headObject(object), { name: "NotFound" });
  });
});
