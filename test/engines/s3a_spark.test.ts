/**
 * Spark on `s3a://` with exactly the settings of `client setup`.
 * @module
 */
import assert from "node:assert/strict";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { ACCESS_KEY, SECRET_KEY } from "../services/s3_servers.ts";
import { type CachedBucket, canRunS3a, startCachedBucket } from "./cached_bucket.ts";
import type { Jobs } from "./engine.ts";
import { s3aSettings, sparkSetup } from "./setup.ts";
import { canRunSpark, s3aForSpark, startSpark } from "./spark.ts";

const TABLE = "s3a://lake/data/table";

describe("Spark on a cached bucket", { skip: !(canRunSpark() && canRunS3a()) }, () => {
  let bucket: CachedBucket;
  let spark: Jobs;

  before(async () => {
    bucket = await startCachedBucket();
    const printed = await sparkSetup(bucket.cluster);
    const path = "spark.driver.extraClassPath";
    const settings = {
      ...printed,
      ...s3aSettings(bucket.minio.endpoint, ACCESS_KEY, SECRET_KEY, "spark.hadoop."),
      [path]: `${printed[path]}:${s3aForSpark()}`,
      "spark.hadoop.fs.s3a.committer.name": "file",
      "spark.master": "local[1]", // retries no task
      "spark.driver.extraJavaOptions": "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC",
      "spark.sql.files.maxPartitionBytes": "16m", // four files a task
      "spark.ui.enabled": "false",
      "spark.ui.showConsoleProgress": "false",
      "spark.log.level": "ERROR",
    };
    spark = startSpark(settings, bucket.cluster.dir);
  });
  after(async () => {
    await spark?.close();
    await bucket?.stop();
  });

  test("a job writes 100 files with at most 300 requests", async (t) => {
    bucket.minio.requests.length = 0;
    await spark.run("partitioned", { path: TABLE, tasks: 10, settings: {} });
    assert.equal((await bucket.stored("data/table")).length, 101);
    t.diagnostic(`${bucket.minio.requests.length} requests`);
    assert.ok(bucket.minio.requests.length <= 300, bucket.minio.requests.join("\n"));
  });

  test("a query returns the right rows although the whole cluster is killed", async () => {
    const { cluster, minio } = bucket;
    const downloads = () => minio.requests.filter((line) => /^GET .*\.parquet$/.test(line));
    const query = spark.run("interrupted_query", { path: `${TABLE}/k=3`, folder: cluster.dir });
    try {
      await cluster.until("the query runs", () => existsSync(join(cluster.dir, "reached-1")));
      assert.deepEqual(downloads(), []);
      bucket.signalAll("SIGKILL");
    } finally {
      writeFileSync(join(cluster.dir, "go-on-1"), "");
    }
    const found = await query;
    assert.notDeepEqual(downloads(), []);
    const checksum = "sum(crc32(concat_ws('|', id, md5(string(id)))))";
    const statement = `SELECT count(*), sum(id), ${checksum} FROM range(3, 300000, 10)`;
    assert.deepEqual([found], await spark.run("sql", { statement }));
  });
});
