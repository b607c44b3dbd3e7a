/**
 * With the settings of `client setup`, a stopped cluster stops no reader of `s3a://`.
 * @module
 */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { after, before, beforeEach, describe, test } from "node:test";
import {
  type CachedBucket,
  canRunS3a,
  type HadoopCalls,
  startCachedBucket,
  startCalls,
} from "./cached_bucket.ts";

const SOON = { "rockpool.fs.fallback.timeout": "2s" };
/** Three blocks. */
const CONTENT = createHash("shake128", { outputLength: 3_000_000 }).digest();
const HEAD_BYTES = 1000;

describe("s3a:// during an outage", { skip: !canRunS3a() }, () => {
  let bucket: CachedBucket;
  let hadoop: HadoopCalls;

  async function assertReads(
    key: string,
    from: number,
    args: { length: number; position?: number },
  ) {
    const read = Buffer.from(String(await hadoop.run("readOn", key, args)), "base64");
    assert.ok(read.equals(CONTENT.subarray(from, from + args.length)));
  }

  async function beginReading(name: string): Promise<() => Promise<void>> {
    await bucket.put(`data/${name}`, CONTENT);
    await bucket.fs("ls", "-f", "/cached");
    await bucket.fs("load", `/cached/${name}`);
    await assertReads(`data/${name}`, 0, { length: HEAD_BYTES });
    return () => assertReads(`data/${name}`, HEAD_BYTES, { length: CONTENT.length - HEAD_BYTES });
  }

  const untilCached = () =>
    bucket.cluster.until("reads use the cache", async () => {
      bucket.minio.requests.length = 0;
      assert.equal(await hadoop.run("read", "data/first"), "data/first");
      return bucket.minio.requests.length === 0;
    });

  /** Kills the cluster, and starts it again once the client has noticed and has begun a call. */
  async function acrossOutage(call: () => Promise<unknown>): Promise<unknown> {
    bucket.signalAll("SIGKILL");
    await hadoop.run("mkdirs", "unmounted");
    const [result] = await Promise.all([call(), bucket.cluster.startAll()]);
    return result;
  }

  before(async () => {
    bucket = await startCachedBucket(3);
    hadoop = await startCalls(bucket);
  });
  beforeEach(async () => {
    await hadoop.configure(SOON);
    await untilCached();
  });
  after(async () => {
    await hadoop?.close();
    await bucket?.stop();
  });

  test("a refused permission does not fall back", async () => {
    await assert.rejects(
      hadoop.run("read", "data/first", { user: "stranger" }),
      /hadoop.security.AccessControlException/,
    );
    assert.deepEqual(bucket.minio.requests, []);
  });

  for (const signal of ["SIGKILL", "SIGSTOP"] as const)
    test(`after ${signal}, streams and new reads go on, with one warning`, async (t) => {
      const finish = await beginReading(signal);
      bucket.signalAll(signal);
      t.after(() =>
        signal === "SIGKILL" ? bucket.cluster.startAll() : bucket.signalAll("SIGCONT"),
      );
      await finish();
      await assertReads(`data/${signal}`, 77, { position: 77, length: 100 });
      assert.equal(await hadoop.run("read", "data/first"), "data/first");
      assert.deepEqual(await hadoop.run("list", "data"), await bucket.stored("data"));
      await assert.rejects(hadoop.run("read", "data/missing"), /FileNotFoundException/);
      assert.equal((await hadoop.warnings()).filter((line) => /No master/.test(line)).length, 1);
      // A new file system has never read the mount table.
      await hadoop.configure(SOON);
      assert.equal(await hadoop.run("read", "data/first"), "data/first");
      await hadoop.configure({ ...SOON, "rockpool.fs.fallback": false });
      const job = await hadoop.run("job", signal, { tasks: 1, partitions: 1 });
      assert.deepEqual(await hadoop.run("list", signal), ["_SUCCESS", `k=0/part-${job}-1`]);
    });

  test("reads go on without workers, unless their permission was withdrawn", async (t) => {
    const finish = await beginReading("workerless");
    await hadoop.run("write", "data/withdrawn");
    await bucket.fs("chmod", "755", "/cached");
    await hadoop.run("readOn", "data/withdrawn", { length: 0, user: "stranger" });
    await bucket.fs("chmod", "600", "/cached/withdrawn");
    bucket.cluster.kill("worker", 1, "SIGKILL");
    t.after(() => bucket.cluster.startAll());
    await finish();
    assert.equal(await hadoop.run("read", "data/first"), "data/first");
    await assert.rejects(hadoop.run("readOn", "data/withdrawn", { length: 1 }), /AccessControl/);
  });

  test("a stream waits for the cluster if the store has another version", async () => {
    const finish = await beginReading("replaced");
    await bucket.put("data/replaced", Buffer.alloc(CONTENT.length));
    await acrossOutage(finish);
    assert.match((await hadoop.warnings()).join(), /another version/);
  });

  test("a committer's listing waits, since the store lacks its files", async () => {
    await hadoop.run("write", "data/job/_temporary/part");
    assert.deepEqual(await acrossOutage(() => hadoop.run("list", "data/job/_temporary")), ["part"]);
  });

  test("without the setting, a read waits", async () => {
    await hadoop.configure({ ...SOON, "rockpool.fs.fallback": false });
    await bucket.fs("-Dalluxio.user.file.writetype.default=MUST_CACHE", "touch", "/cached/only");
    assert.equal(await acrossOutage(() => hadoop.run("read", "data/only")), "");
  });
});
