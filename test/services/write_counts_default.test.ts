/**
 * The requests and bytes of writes to a bucket of MinIO, with default settings.
 * @module
 */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { buffer } from "node:stream/consumers";
import { finished } from "node:stream/promises";
import { after, before, describe, type TestContext, test } from "node:test";
import { HeadObjectCommand, PutObjectCommand, type S3Client } from "@aws-sdk/client-s3";
import { S3Bucket } from "../../src/ufs/s3/s3_client.ts";
import { useMount } from "../process/mounted_cluster.ts";
import { S3Proxy } from "../process/s3_proxy.ts";
import { reasonNotToMount } from "../process/this_host.ts";
import { BUCKET, bucketOptions, bucketSettings } from "./cold_data.ts";
import { CountingProxy } from "./counting_proxy.ts";
import { canRunMinio, type Minio, startMinio } from "./minio_server.ts";

const MIB = 1024 * 1024;
const BLOCK_BYTES = 4 * MIB;
const SMALL = randomBytes(4096);

describe("default writes to a bucket", { skip: reasonNotToMount() || !canRunMinio() }, () => {
  const mounted = useMount([`-Dalluxio.user.block.size.bytes.default=${BLOCK_BYTES}`]);
  let minio: Minio;
  let bucket: S3Bucket;
  /** For `/strict`. */
  let proxy: CountingProxy;
  /** For `/lax`. */
  let lax: CountingProxy;
  let gateway: S3Proxy;
  let s3: S3Client;

  const put = (path: string, Body: string, conditions = {}) => {
    const [Bucket, Key] = path.split("/");
    return s3.send(new PutObjectCommand({ Bucket, Key, Body, ...conditions }));
  };

  async function mount(name: string, through: CountingProxy): Promise<void> {
    const settings = Object.entries(bucketSettings(await through.start())).slice(1);
    await mounted.files.mount(`/${name}`, `s3://${BUCKET}/${name}`, {
      properties: new Map(settings),
    });
    // The first change probes the store's conditions.
    await put(`${name}/first`, "first");
  }

  before(async () => {
    minio = await startMinio(BUCKET);
    const endpoint = `http://127.0.0.1:${minio.port}`;
    bucket = new S3Bucket(bucketOptions(endpoint));
    [proxy, lax] = [new CountingProxy(endpoint, null), new CountingProxy(endpoint, null)];
    lax.overwritten = bucket;
    gateway = await S3Proxy.start(mounted.cluster);
    s3 = gateway.connect();
    await mount("strict", proxy);
    await mount("lax", lax);
  });
  after(async () => {
    s3?.destroy();
    await gateway?.stop();
    for (const one of [proxy, lax]) one?.stop();
    await minio?.stop();
  });

  async function assertRequests(t: TestContext, countMax: number, work: () => Promise<unknown>) {
    proxy.requests = [];
    await work();
    t.diagnostic(`${proxy.requests.length} requests`);
    assert.ok(proxy.requests.length <= countMax, proxy.requests.join("\n"));
  }

  test("an S3 PUT of a new key takes one request", async (t) => {
    await assertRequests(t, 1, () => put("strict/new", "ours"));
    assert.equal(await bucket.readSmall("strict/new"), "ours");
  });

  for (const top of ["strict", "lax"])
    describe(`an S3 PUT onto an unloaded external object: ${top}`, () => {
      const UNMET = { name: "PreconditionFailed" };
      async function external(name: string): Promise<string> {
        await bucket.put(`${top}/${name}`, Buffer.from("theirs"));
        return `${top}/${name}`;
      }
      async function assertText(key: string, text: string): Promise<void> {
        assert.equal(await bucket.readSmall(key), text);
        assert.equal(await mounted.text(`/${key}`), text);
      }

      test("replaces it", async () => {
        const key = await external("replaced");
        await put(key, "ours");
        await assertText(key, "ours");
      });

      test("fails with If-None-Match", async () => {
        const key = await external("exclusive");
        await assert.rejects(put(key, "ours", { IfNoneMatch: "*" }), UNMET);
        await assertText(key, "theirs");
      });

      test("with If-Match, needs its ETag", async () => {
        const [other, same] = [await external("other"), await external("same")];
        await assert.rejects(put(other, "ours", { IfMatch: `"${"0".repeat(32)}"` }), UNMET);
        await assertText(other, "theirs");
        const { ETag } = await s3.send(new HeadObjectCommand({ Bucket: top, Key: "same" }));
        await put(same, "ours", { IfMatch: ETag });
        await assertText(same, "ours");
      });
    });

  test("a mount's create takes three requests in two round trips", async (t) => {
    await writeFile(mounted.at("/strict/warm"), SMALL);
    proxy.rounds = 0;
    t.after(() => Object.assign(proxy, { rounds: null }));
    await assertRequests(t, 3, () => writeFile(mounted.at("/strict/created"), SMALL));
    assert.ok(proxy.rounds <= 2, `${proxy.rounds} round trips`);
    assert.equal((await bucket.head("strict/created"))?.lengthBytes, SMALL.length);
  });

  test("the calls of FileOutputCommitter for 20 files take at most 80 requests", async (t) => {
    const { files } = mounted;
    const [output, job] = ["/strict/table", "/strict/table/_temporary/0"];
    const tasks = [...Array(20).keys()];
    await assertRequests(t, 80, async () => {
      assert.equal(await files.exists(output), false);
      await files.createDirectory(job, { isRecursive: true, allowExists: true });
      for (const task of tasks) {
        const attempt = `${job}/_temporary/attempt_${task}`;
        await files.writeFile(`${attempt}/part-${task}`, SMALL, { isOverwrite: true });
        await files.getStatus(attempt);
        assert.equal(await files.exists(`${job}/task_${task}`), false);
        await files.rename(attempt, `${job}/task_${task}`);
      }
      for (const task of tasks) {
        await files.getStatus(output);
        assert.equal(await files.exists(`${output}/part-${task}`), false);
        await files.rename(`${job}/task_${task}/part-${task}`, `${output}/part-${task}`);
        assert.notEqual(await bucket.head(`strict/table/part-${task}`), null);
      }
      await files.delete(`${output}/_temporary`, { isRecursive: true });
      await files.writeFile(`${output}/_SUCCESS`, "", { isOverwrite: true });
    });
    assert.deepEqual(
      proxy.requests.filter((request) => /^PUT .*_temporary/.test(request)),
      [],
    );
  });

  /** Each writes the bytes, and returns the function that closes the file. */
  const WRITERS = {
    async library(path: string, bytes: Buffer) {
      const out = await mounted.files.createFile(path, { blockSizeBytes: BLOCK_BYTES });
      out.write(bytes);
      return () => finished(out.end());
    },
    async mount(path: string, bytes: Buffer) {
      const file = await mounted.open(mounted.at(path), "w");
      await file.writeFile(bytes);
      return () => file.close();
    },
  };

  for (const [name, write] of Object.entries(WRITERS)) {
    test(`a long file is uploaded once, while it is written: ${name}`, async () => {
      const bytes = randomBytes(26 * MIB);
      Object.assign(proxy, { requests: [], sentBytes: 0 });
      const close = await write(`/strict/long-${name}`, bytes);
      await mounted.cluster.until("two parts have come", () => proxy.sentBytes >= 16 * MIB);
      await close();
      assert.ok(bytes.equals(await buffer(await bucket.get(`strict/long-${name}`))));
      assert.ok(proxy.sentBytes < bytes.length * 1.01, proxy.requests.join("\n"));
      const puts = proxy.requests.filter((one) => one.startsWith("PUT") && one.includes("/long-"));
      assert.equal(puts.length, 4, proxy.requests.join("\n"));
    });

    test(`small files do not pass through the leader: ${name}`, async () => {
      const io = `/proc/${mounted.cluster.pid("master", 1)}/io`;
      const readBytes = () => Number(/rchar: (\d+)/.exec(readFileSync(io, "utf8"))?.[1]);
      const [bytes, count, beforeBytes] = [randomBytes(200_000), 10, readBytes()];
      for (let at = 0; at < count; at++) await (await write(`/strict/${name}-${at}`, bytes))();
      const passedBytes = readBytes() - beforeBytes;
      assert.ok(passedBytes < (count * bytes.length) / 4, `${passedBytes} bytes`);
    });
  }
});
