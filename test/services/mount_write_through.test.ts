/**
 * A mount that writes through to a real bucket, with a cache that is smaller than its files.
 * @module
 */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { rm, writeFile } from "node:fs/promises";
import { after, before, describe, test } from "node:test";
import { useMount } from "../process/mounted_cluster.ts";
import { reasonNotToMount } from "../process/this_host.ts";
import { canRunMinio, type Minio, mountOptionsFor, startMinio } from "./minio_server.ts";

const MiB = 1024 * 1024;
const Bucket = "lab";
const OPTIONS = [
  "-Dalluxio.user.file.writetype.default=THROUGH",
  "-Dalluxio.user.block.size.bytes.default=4MB",
  "-Drockpool.mount.commit.interval=1h",
];
const skip = reasonNotToMount() || !canRunMinio();

describe("a write-through on a mount", { skip }, () => {
  const mounted = useMount(OPTIONS, 1, { workerBytes: 12 * MiB });
  const bytes = randomBytes(22 * MiB);
  let minio: Minio;

  before(async () => {
    minio = await startMinio(Bucket);
    const options = mountOptionsFor(`http://127.0.0.1:${minio.port}`);
    const { exit, stdout } = await mounted.cluster.cli(
      "fs",
      "mount",
      ...options,
      "/b",
      "s3://lab/",
    );
    assert.equal(exit, 0, stdout);
  });
  after(() => minio?.stop());

  async function write(name: string, header = ""): Promise<void> {
    const file = await mounted.open(mounted.at(`/b/${name}`), "w");
    await file.writeFile(bytes);
    await file.write(header, 0).finally(() => file.close());
  }

  async function assertStored(Key: string, header = ""): Promise<void> {
    const { Body } = await minio.client.getObject({ Bucket, Key });
    const expected = Buffer.concat([Buffer.from(header), bytes.subarray(header.length)]);
    assert.ok(expected.equals((await Body?.transformToByteArray()) ?? assert.fail()));
  }

  test("may exceed the cache, and leaves nothing but its object", async () => {
    for (const header of ["", "RIFF"]) {
      await write("large", header);
      await assertStored("large", header);
      await mounted.cluster.until("the overflow blocks are gone", async () => {
        const { Contents = [] } = await minio.client.listObjectsV2({ Bucket });
        return Contents.filter(({ Size }) => Size !== 0).length === 1;
      });
    }
  });

  test("a rewrite keeps the headers that do not describe the old bytes, and a new file has none", async () => {
    const object = { Bucket, Key: "site/page.css" };
    const Metadata = { team: "web", sha256: "old", "x-amz-key-v2": "old" };
    const headers = { ContentType: "a/b", ContentEncoding: "gzip", Tagging: "k=v", Metadata };
    await minio.client.putObject({ ...object, ...headers, Body: "old" });
    const path = mounted.at(`/b/${object.Key}`);
    const stored = async () => {
      const head = await minio.client.headObject(object);
      const { "rockpool-maker": _, ...metadata } = head.Metadata ?? {};
      return [head.ContentEncoding, head.ContentType, metadata, head.TagCount];
    };
    await writeFile(path, "new");
    assert.deepEqual(await stored(), [undefined, "a/b", { team: "web" }, 1]);
    await rm(path);
    await writeFile(path, "newer");
    assert.deepEqual(await stored(), [undefined, "text/css", {}, undefined]);
  });
});
