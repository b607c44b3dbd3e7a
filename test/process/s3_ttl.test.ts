/**
 * Object locks, uploads and copies under a default time to live.
 * @module
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  CreateBucketCommand,
  CreateMultipartUploadCommand,
  PutObjectCommand,
  PutObjectLegalHoldCommand,
  PutObjectRetentionCommand,
  UploadPartCommand,
} from "@aws-sdk/client-s3";
import { FileSystem } from "../../src/client/file_system.ts";
import { copyTree } from "../../src/front_ends/rest/copy_tree.ts";
import { HIDDEN } from "../../src/front_ends/s3/names.ts";
import { LocalCluster } from "./local_cluster.ts";
import { S3Proxy } from "./s3_proxy.ts";

const Bucket = "records";
const DAY_MS = 24 * 3_600_000;

test("a time to live does not end before a lock", async (context) => {
  const cluster = await LocalCluster.start({ masters: 1, workers: 1 });
  context.after(() => cluster.stop());
  const words = ["ttl=2d", "ttl.action=DELETE_ALLUXIO"].flatMap((one) => [
    "--property",
    `alluxio.user.file.create.${one}`,
  ]);
  assert.equal((await cluster.cli("fsadmin", "pathConf", "add", ...words, "/")).exit, 0);
  const files = await FileSystem.connect({ masters: cluster.masters });
  const proxy = await S3Proxy.start(cluster);
  const client = proxy.connect();
  const inDays = (days: number) => new Date(Date.now() + days * DAY_MS);
  const put = (Key: string, days: number, Body: Buffer) => {
    const lock = { ObjectLockMode: "COMPLIANCE", ObjectLockRetainUntilDate: inDays(days) } as const;
    return client.send(new PutObjectCommand({ Bucket, Key, Body, ...lock }));
  };
  const daysOf = async (key: string) => {
    const { ttlMs, ttlAction } = await files.getStatus(`/${Bucket}/${key}`);
    assert.equal(ttlAction, "DELETE_ALLUXIO");
    return ttlMs < 0 ? null : Math.round(ttlMs / DAY_MS);
  };
  try {
    await client.send(new CreateBucketCommand({ Bucket, ObjectLockEnabledForBucket: true }));
    await put("small", 5, Buffer.alloc(1));
    await put("large", 6, Buffer.alloc(200_000));
    for (const key of ["short", "prolonged", "held"]) await put(key, 1, Buffer.alloc(1));
    const Retention = { Mode: "COMPLIANCE", RetainUntilDate: inDays(7) } as const;
    await client.send(new PutObjectRetentionCommand({ Bucket, Key: "prolonged", Retention }));
    await client.send(
      new PutObjectLegalHoldCommand({ Bucket, Key: "held", LegalHold: { Status: "ON" } }),
    );
    const keys = ["small", "large", "short", "prolonged", "held"];
    assert.deepEqual(await Promise.all(keys.map(daysOf)), [5, 6, 2, 7, null]);

    await context.test("nor does that of a part end before its upload", async () => {
      const object = { Bucket, Key: "joined" };
      const { UploadId } = await client.send(new CreateMultipartUploadCommand(object));
      for (const Body of [Buffer.alloc(1), Buffer.alloc(200_000)]) {
        await client.send(new UploadPartCommand({ ...object, UploadId, PartNumber: 1, Body }));
        assert.equal(await daysOf(`${HIDDEN}upload-${UploadId}/00001`), null);
      }
    });

    await context.test("a directory of Python's copy does not take newer files along", async () => {
      await put("tree/file", 1, Buffer.alloc(1));
      const options = { isRecursive: true, isOverwrite: false, signal: context.signal };
      await copyTree(files, `/${Bucket}/tree`, `/${Bucket}/copy`, options);
      assert.deepEqual(await Promise.all(["copy", "copy/file"].map(daysOf)), [null, 2]);
    });
  } finally {
    client.destroy();
    await proxy.stop();
    await files.close();
  }
});
