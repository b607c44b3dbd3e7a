/**
 * Common jobs that a stricter rule for overwrites, deletes, links or headers would break.
 * @module
 */
import assert from "node:assert/strict";
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { finished } from "node:stream/promises";
import { after, before, test } from "node:test";
import { ListObjectsV2Command, PutObjectCommand } from "@aws-sdk/client-s3";
import { FileSystem } from "../../src/client/file_system.ts";
import { LocalCluster } from "./local_cluster.ts";
import { S3Proxy } from "./s3_proxy.ts";

const MIB = 1024 * 1024;
let cluster: LocalCluster;
let files: FileSystem;
let proxy: S3Proxy;

before(async () => {
  const definitions = ["alluxio.user.block.size.bytes.default=1MB"];
  cluster = await LocalCluster.start({
    masters: 1,
    workers: 1,
    workerBytes: 20 * MIB,
    definitions,
  });
  files = await FileSystem.connect({ masters: cluster.masters });
  proxy = await S3Proxy.start(cluster, "rockpool.s3.anonymous.user=ann");
});
after(async () => {
  await files?.close();
  await proxy?.stop();
  await cluster?.stop();
});

async function fs(...words: readonly string[]) {
  const result = await cluster.cli("fs", ...words);
  assert.equal(result.exit, 0, result.stdout + result.stderr);
  return result;
}

test("a cache that holds one version takes an overwrite in place", async () => {
  const options = { isOverwrite: true, writeType: "MUST_CACHE" } as const;
  for (const byte of [1, 2]) await files.writeFile("/big", Buffer.alloc(12 * MIB, byte), options);
  assert.ok(Buffer.alloc(12 * MIB, 2).equals(await files.readFile("/big")));
  await files.delete("/big");
});

test("a file that cannot be persisted fails no delete in a neighbouring directory", async () => {
  for (const name of ["one", "two"])
    await files.writeFile(`/home/bob/${name}`, "old", { writeType: "THROUGH" });
  const out = await files.createFile("/home/ann/new", { writeType: "ASYNC_THROUGH" });
  writeFileSync(dirname(out.status.ufsPath), "an external file in the place of its directory");
  await finished(out.end("stuck"));
  await fs("rm", "/home/bob/one");
  await files.delete("/home/bob/two");
  assert.deepEqual(readdirSync((await files.getStatus("/home/bob")).ufsPath), []);
  await files.delete("/home/ann/new");
});

test("a tree with a link to a directory is loaded and copied", async () => {
  await files.writeFile("/model/v1/f", "weights");
  await files.posix.symlink("v1", "/model/latest");
  await fs("load", "/model");
  await fs("cp", "-R", "/model", "/copy");
  assert.equal(`${Buffer.from((await files.getStatus("/copy/latest")).linkTarget ?? [])}`, "v1");
  const { stderr } = await fs("copyToLocal", "/model", join(cluster.dir, "model"));
  assert.match(stderr, /Skipped \/model\/latest: it is a link to "v1"/);
});

test("an upload with encryption and metadata succeeds, and its store is unmounted only with -U", async (t) => {
  const s3 = proxy.connect();
  t.after(() => s3.destroy());
  mkdirSync(join(cluster.dir, "box"));
  await files.mount("/box", join(cluster.dir, "box"));
  const object = { Bucket: "box", Key: "a", Body: "x", Metadata: { author: "ann" } };
  const reply = await s3.send(new PutObjectCommand({ ...object, ServerSideEncryption: "AES256" }));
  assert.equal(reply.ServerSideEncryption, undefined);
  await cluster.until("the proxy warns", () => /s3HeaderIgnored bucket=box/.test(proxy.log));
  assert.equal((await s3.send(new ListObjectsV2Command({ Bucket: "box" }))).KeyCount, 1);
  const { stderr } = await cluster.cli("fs", "unmount", "/box");
  assert.match(stderr, /only the masters have the S3 metadata of \/box\/a/);
  await fs("unmount", "-U", "/box");
});
