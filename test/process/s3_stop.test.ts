/**
 * A proxy that is stopped during an upload to the S3 API.
 * @module
 */
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { test } from "node:test";
import { CreateBucketCommand, PutObjectCommand } from "@aws-sdk/client-s3";
import { LocalCluster } from "./local_cluster.ts";
import { S3Proxy } from "./s3_proxy.ts";

const MB = 1024 * 1024;

test("a proxy that is stopped leaves no half-written object", async (t) => {
  const cluster = await LocalCluster.start({ masters: 1, workers: 1 });
  t.after(() => cluster.stop());
  const proxy = await S3Proxy.start(cluster);
  t.after(() => proxy.stop());
  const client = proxy.connect({ maxAttempts: 1 });
  t.after(() => client.destroy());
  await client.send(new CreateBucketCommand({ Bucket: "photos" }));
  const body = new PassThrough();
  body.write(Buffer.alloc(4 * MB));
  const upload = { Bucket: "photos", Key: "a", Body: body, ContentLength: 8 * MB };
  const refused = assert.rejects(client.send(new PutObjectCommand(upload)));
  const listing = async () => (await cluster.cli("fs", "ls", "/photos")).stdout;
  const stored = () => readdirSync(join(cluster.dir, "underFSStorage/photos"));
  await cluster.until("bytes are staged", () => stored().length > 0);
  await proxy.stop();
  await refused;
  assert.equal(await listing(), "");
  await cluster.until("the staged bytes are gone", () => stored().length === 0);
});
