/**
 * Listings of the S3 API show what others have changed in the under store, if the sync interval
 * asks for that.
 * @module
 */
import assert from "node:assert/strict";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import {
  CreateBucketCommand,
  ListObjectsCommand,
  ListObjectsV2Command,
  type ListObjectsV2CommandInput,
  type S3Client,
} from "@aws-sdk/client-s3";
import { FileSystem } from "../../src/client/file_system.ts";
import { LocalCluster } from "./local_cluster.ts";
import { S3Proxy } from "./s3_proxy.ts";

const Bucket = "lake";

type Query = Omit<ListObjectsV2CommandInput, "Bucket">;

const keysOf = ({ Contents = [] }: { Contents?: { Key?: string | undefined }[] | undefined }) =>
  Contents.map(({ Key }) => Key);

/** The folder of the bucket in the under store. */
async function storeOf({ masters }: LocalCluster): Promise<string> {
  const files = await FileSystem.connect({ masters });
  const { ufsPath } = await files.getStatus(`/${Bucket}`).finally(() => files.close());
  return ufsPath.replace("file://", "");
}

describe("S3 listings with the sync interval 0", () => {
  let cluster: LocalCluster;
  let proxy: S3Proxy;
  let client: S3Client;
  let store = "";

  const page = (query: Query) => client.send(new ListObjectsV2Command({ Bucket, ...query }));
  const putInStore = (directory: string, ...names: string[]) => {
    mkdirSync(join(store, directory), { recursive: true });
    for (const name of names) writeFileSync(join(store, directory, name), name);
  };

  before(async () => {
    cluster = await LocalCluster.start({ masters: 1, workers: 1 });
    proxy = await S3Proxy.start(cluster);
    client = proxy.connect();
    await client.send(new CreateBucketCommand({ Bucket }));
    store = await storeOf(cluster);
    const property = "alluxio.user.file.metadata.sync.interval=0";
    const added = await cluster.cli("fsadmin", "pathConf", "add", "--property", property, "/");
    assert.equal(added.exit, 0);
  });
  after(async () => {
    await proxy?.stop();
    client?.destroy();
    await cluster?.stop();
  });

  const listings: Readonly<Record<string, (at: string) => Promise<Parameters<typeof keysOf>[0]>>> =
    {
      prefix: (at) => page({ Prefix: `${at}/part-` }),
      "start-after": (at) => page({ Prefix: `${at}/`, StartAfter: `${at}/part-0` }),
      "version-1": (at) => client.send(new ListObjectsCommand({ Bucket, Prefix: `${at}/part-` })),
    };
  for (const [at, list] of Object.entries(listings))
    test(`one that begins within a directory compares it: ${at}`, async () => {
      putInStore(at, "part-1", "part-2");
      assert.deepEqual(keysOf(await list(at)), [`${at}/part-1`, `${at}/part-2`]);
      rmSync(join(store, at, "part-1"));
      putInStore(at, "part-3");
      assert.deepEqual(keysOf(await list(at)), [`${at}/part-2`, `${at}/part-3`]);
    });

  test("later pages do not compare the directory again", async () => {
    putInStore("paged", "part-1", "part-2");
    const query = { Prefix: "paged/part-", StartAfter: "paged/part-0" };
    const { NextContinuationToken: ContinuationToken } = await page({ ...query, MaxKeys: 1 });
    putInStore("paged", "part-3");
    assert.deepEqual(keysOf(await page({ ...query, ContinuationToken })), ["paged/part-2"]);
    const byMarker = new ListObjectsCommand({ Bucket, Prefix: "paged/", Marker: "paged/part-1" });
    assert.deepEqual(keysOf(await client.send(byMarker)), ["paged/part-2"]);
  });
});

test("the interval 0 of the proxy alone shows what others have written", async (context) => {
  const cluster = await LocalCluster.start({ masters: 1, workers: 1 });
  context.after(() => cluster.stop());
  const proxy = await S3Proxy.start(cluster, "alluxio.user.file.metadata.sync.interval=0");
  const client = proxy.connect();
  try {
    await client.send(new CreateBucketCommand({ Bucket }));
    const list = async () => keysOf(await client.send(new ListObjectsV2Command({ Bucket })));
    assert.deepEqual(await list(), []);
    writeFileSync(join(await storeOf(cluster), "theirs"), "bytes");
    assert.deepEqual(await list(), ["theirs"]);
  } finally {
    client.destroy();
    await proxy.stop();
  }
});
