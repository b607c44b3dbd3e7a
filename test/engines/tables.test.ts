/**
 * Iceberg and Delta tables that Spark wrote directly to a bucket are used through the cache, with
 * only settings changed.
 * @module
 */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { fetchJars } from "../interop/java_client.ts";
import { LocalCluster } from "../process/local_cluster.ts";
import { S3Proxy } from "../process/s3_proxy.ts";
import { canRunMinio, type Minio, mountOptionsFor, startMinio } from "../services/minio_server.ts";
import { ACCESS_KEY, SECRET_KEY } from "../services/s3_servers.ts";
import { s3aSettings, sparkSetup } from "./setup.ts";
import { canRunSpark, SPARK_FOR_TABLES, startSpark } from "./spark.ts";

type Sql = (statement: string) => Promise<unknown>;

const TABLES = { iceberg: "lake.db.sales", delta: "delta.`s3a://acme.data/warehouse/orders`" };
const SESSION = {
  "spark.master": "local[1]",
  "spark.driver.extraJavaOptions": "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC",
  "spark.sql.extensions": "io.delta.sql.DeltaSparkSessionExtension",
  "spark.sql.catalog.spark_catalog": "org.apache.spark.sql.delta.catalog.DeltaCatalog",
  "spark.sql.catalog.lake": "org.apache.iceberg.spark.SparkCatalog",
  "spark.sql.catalog.lake.type": "hadoop",
  "spark.sql.catalog.lake.warehouse": "s3a://acme.data/warehouse",
  "spark.databricks.delta.snapshotPartitions": "1",
  "spark.sql.shuffle.partitions": "1",
  "spark.sql.codegen.wholeStage": "false",
  "spark.ui.enabled": "false",
  "spark.ui.showConsoleProgress": "false",
  "spark.log.level": "ERROR",
};

describe("existing tables", { skip: !(canRunSpark() && canRunMinio()) }, () => {
  let minio: Minio;
  let cluster: LocalCluster;

  async function withSpark(settings: Record<string, string>, work: (sql: Sql) => Promise<void>) {
    const path = "spark.driver.extraClassPath";
    const jars = [settings[path] ?? [], `${fetchJars("test/engines/tables/pom.xml", "tables")}/*`];
    const direct = s3aSettings(minio.endpoint, ACCESS_KEY, SECRET_KEY, "spark.hadoop.");
    const spark = startSpark(
      { ...SESSION, ...direct, ...settings, [path]: jars.flat().join(":") },
      cluster.dir,
      SPARK_FOR_TABLES,
    );
    await work((statement) => spark.run("sql", { statement })).finally(() => spark.close());
  }

  /** Checks that a table has the ids below `rows`. @returns the requests for its data files */
  async function query(sql: Sql, table: string, rows: number): Promise<readonly string[]> {
    minio.requests.length = 0;
    assert.deepEqual(await sql(`SELECT count(*), sum(id) FROM ${table}`), [
      [rows, (rows * (rows - 1)) / 2],
    ]);
    return minio.requests.filter((line) => /^GET .*\.parquet$/.test(line));
  }

  async function queryAndAppend(sql: Sql, rows: number): Promise<void> {
    for (const table of Object.values(TABLES)) {
      assert.notDeepEqual(await query(sql, table, rows), []);
      assert.deepEqual(await query(sql, table, rows), []);
      await sql(`INSERT INTO ${table} SELECT id FROM range(${rows}, ${rows + 100})`);
    }
  }

  async function fs(...words: readonly string[]): Promise<void> {
    const { exit, stderr } = await cluster.cli("fs", ...words);
    assert.equal(exit, 0, stderr);
  }

  const mountAt = (path: string) =>
    fs("mount", ...mountOptionsFor(minio.endpoint), path, "s3://acme.data/warehouse");

  before(async () => {
    minio = await startMinio("acme.data");
    cluster = await LocalCluster.start({ masters: 1, workers: 1 });
    await withSpark({}, async (sql) => {
      for (const [format, table] of Object.entries(TABLES))
        await sql(`CREATE TABLE ${table} USING ${format} AS SELECT id FROM range(100)`);
    });
  });

  after(async () => {
    await cluster?.stop();
    await minio?.stop();
  });

  test("with the settings of `client setup`", async (t) => {
    await mountAt("/first");
    t.after(() => fs("unmount", "/first"));
    await withSpark(await sparkSetup(cluster), async (sql) => {
      await queryAndAppend(sql, 100);
      // These use Hadoop's committer, inside and outside the mount.
      for (const location of ["s3a://acme.data/warehouse/csv", "s3a://acme.data/outside"]) {
        await sql(`INSERT OVERWRITE DIRECTORY '${location}' USING csv SELECT 7`);
        assert.deepEqual(await sql(`SELECT * FROM csv.\`${location}\``), [["7"]]);
      }
    });
  });

  test("with the endpoint of the S3 API", async (t) => {
    await mountAt("/second");
    const proxy = await S3Proxy.start(cluster, "rockpool.s3.mounted.buckets.enabled=true");
    t.after(() => proxy.stop());
    const settings = s3aSettings(proxy.endpoint, cluster.user, proxy.secret, "spark.hadoop.");
    await withSpark(settings, (sql) => queryAndAppend(sql, 200));
  });

  test("a direct reader sees the new rows", () =>
    withSpark({}, async (sql) => {
      for (const table of Object.values(TABLES)) await query(sql, table, 300);
    }));
});
