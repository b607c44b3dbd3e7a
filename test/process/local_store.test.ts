/**
 * `local start --store … --mount …` serves a store by the shell, by S3 and as a folder.
 * @module
 */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { S3Bucket } from "../../src/ufs/s3/s3_client.ts";
import { LocalCluster } from "./local_cluster.ts";

const canMount = process.getuid?.() === 0 && existsSync("/dev/fuse");

/** A client with the settings that the cluster has written for its user. */
async function bucketOf({ dir }: LocalCluster, bucket: string): Promise<S3Bucket> {
  const text = await readFile(join(dir, "conf", "s3.env"), "utf8");
  const get = (name: string) => new RegExp(`AWS_${name}=(.+)`).exec(text)?.[1] ?? assert.fail(name);
  return new S3Bucket({
    bucket,
    endpoint: get("ENDPOINT_URL"),
    region: get("DEFAULT_REGION"),
    isPathStyle: true,
    credentials: { accessKeyId: get("ACCESS_KEY_ID"), secretAccessKey: get("SECRET_ACCESS_KEY") },
  });
}

test("one command serves a folder, and repeating it changes the options", async (t) => {
  const store = await mkdtemp(join(tmpdir(), "photos-"));
  const cluster = await LocalCluster.start({ masters: 1, workers: 1 });
  t.after(async () => {
    await cluster.cli("local", "stop", "--dir", cluster.dir);
    await cluster.stop();
    await rm(store, { recursive: true });
  });
  const folder = join(cluster.dir, "files");
  const serve = async (...options: readonly string[]) => {
    const port = `-Dalluxio.proxy.web.port=${cluster.node("master", 1).webPort + 1}`;
    const words = ["local", "start", "--dir", cluster.dir, "--store", store, port, ...options];
    const { exit, stdout, stderr } = await cluster.cliProcess(
      ...words,
      ...(canMount ? ["--mount", folder] : []),
    );
    assert.equal(exit, 0, stdout + stderr);
    return /is served as \/([\w-]+)/.exec(stdout)?.[1] ?? assert.fail(stdout);
  };
  await writeFile(join(store, "a"), "first");

  const name = await serve();
  const bucket = await bucketOf(cluster, name);
  assert.equal(await bucket.readSmall("a"), "first");
  if (canMount) assert.equal(await readFile(join(folder, "a"), "utf8"), "first");
  assert.deepEqual(await readdir(store), ["a"]);

  const modeOfStore = async () => (await cluster.cli("fs", "ls", "-d", `/${name}`)).stdout;
  assert.match(await modeOfStore(), /^drwx------/);
  assert.equal(await serve("--shared"), name);
  assert.match(await modeOfStore(), /^drwxr-xr-x/);
  if (canMount) assert.equal(await readFile(join(folder, "a"), "utf8"), "first");

  assert.equal(await serve("--refresh", "0", "--readonly"), name);
  await writeFile(join(store, "a"), "the second");
  assert.equal(await bucket.readSmall("a"), "the second");
  assert.notEqual((await cluster.cli("fs", "rm", `/${name}/a`)).exit, 0);
});
