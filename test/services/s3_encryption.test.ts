/**
 * Server-side encryption through the S3 API, into a real store that has it.
 * @module
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { PutObjectCommand } from "@aws-sdk/client-s3";
import { LocalCluster } from "../process/local_cluster.ts";
import { S3Proxy } from "../process/s3_proxy.ts";
import { canRunMinio, mountOptionsFor, startMinio } from "./minio_server.ts";

test("the reply claims encryption exactly if the store has it", {
  skip: !canRunMinio(),
}, async (t) => {
  const key = `test:${Buffer.alloc(32, 1).toString("base64")}`;
  const minio = await startMinio("box", { MINIO_KMS_SECRET_KEY: key });
  t.after(() => minio.stop());
  const cluster = await LocalCluster.start({ masters: 1, workers: 1 });
  const proxy = await S3Proxy.start(cluster);
  const s3 = proxy.connect();
  t.after(async () => {
    s3.destroy();
    await proxy.stop();
    await cluster.stop();
  });
  const mounted = await cluster.cli(
    "fs",
    "mount",
    ...mountOptionsFor(minio.endpoint),
    "/box",
    "s3://box/",
  );
  assert.equal(mounted.exit, 0, mounted.stdout + mounted.stderr);
  for (const ServerSideEncryption of ["AES256", undefined] as const) {
    const object = { Bucket: "box", Key: `${ServerSideEncryption}` };
    const reply = await s3.send(
      new PutObjectCommand({ ...object, Body: "x", ServerSideEncryption }),
    );
    const stored = await minio.client.getObject(object);
    assert.equal(await stored.Body?.transformToString(), "x");
    assert.equal(stored.ServerSideEncryption, ServerSideEncryption);
    assert.equal(reply.ServerSideEncryption, ServerSideEncryption);
  }
});
