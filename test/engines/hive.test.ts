/**
 * Hive with the unmodified Alluxio 2.9.4 client on a real local cluster: its warehouse and its
 * scratch folders are here, also while leading masters are killed.
 * @module
 */

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { after, before, describe, test } from "node:test";
import { promisify } from "node:util";
import { fetchJars } from "../interop/java_client.ts";
import { JAVA_17 } from "../jdk.ts";
import { LocalCluster } from "../process/local_cluster.ts";
import { canRun, clientJar, OPEN_MODULES } from "./engine.ts";
import { killLeadersDuring } from "./interruption.ts";

const POM = resolve("test/engines/hive/pom.xml");
const CLI = "org.apache.hadoop.hive.cli.CliDriver";
const ROWS = 10_000;
const NAME = "my-alluxio-cluster";
/** Older bindings of a logging interface that has a newer one here. */
const UNWANTED = /^(slf4j-log4j12|slf4j-reload4j|log4j-1\.2\.17|reload4j)/;

const run = promisify(execFile);
const isReady = canRun("HIVE", { java: "-version", mvn: "-version" });

type Settings = Readonly<Record<string, string>>;

function writeXml(file: string, settings: Settings): void {
  const rows = Object.entries(settings).map(
    ([name, value]) => `<property><name>${name}</name><value>${value}</value></property>`,
  );
  writeFileSync(file, `<configuration>\n${rows.join("\n")}\n</configuration>\n`);
}

/**
 * The settings that docs/guide/engines.md gives, and a metastore and a runner of jobs that need no
 * other process.
 */
function configure(folder: string, masters: readonly string[]): void {
  // A list of masters cannot be used here: MapReduce splits paths at commas, and Hive splits
  // statements at semicolons.
  const uri = `alluxio://ebj@${NAME}`;
  const ids = masters.map((_, at) => `master${at + 1}`);
  const addresses = masters.map((address, at) => [
    `alluxio.master.rpc.address.${NAME}.${ids[at]}`,
    address,
  ]);
  writeXml(join(folder, "core-site.xml"), {
    "fs.alluxio.impl": "alluxio.hadoop.FileSystem",
    "fs.AbstractFileSystem.alluxio.impl": "alluxio.hadoop.AlluxioFileSystem",
    "fs.defaultFS": uri,
    [`alluxio.master.nameservices.${NAME}`]: ids.join(","),
    ...Object.fromEntries(addresses),
    "mapreduce.framework.name": "local",
  });
  writeXml(join(folder, "hive-site.xml"), {
    "hive.metastore.warehouse.dir": `${uri}/warehouse`,
    "hive.metastore.warehouse.external.dir": `${uri}/warehouse`,
    "javax.jdo.option.ConnectionURL": `jdbc:derby:;databaseName=${folder}/metastore;create=true`,
    "datanucleus.schema.autoCreateAll": "true",
    "hive.metastore.schema.verification": "false",
    "hive.execution.engine": "mr",
    "hive.exec.submit.local.task.via.child": "false",
    "hive.exec.dynamic.partition.mode": "nonstrict",
    "hive.support.concurrency": "false",
    // The metastore's own way to make its tables leaves out those of such figures.
    "hive.stats.column.autogather": "false",
  });
}

describe("Hive with the unmodified Alluxio 2.9.4 client", { skip: !isReady }, () => {
  const folder = mkdtempSync(join(tmpdir(), "rockpool-hive-"));
  let cluster: LocalCluster;
  let classpath = "";

  before(async () => {
    const jars = fetchJars(POM, "hive");
    const wanted = readdirSync(jars).filter((name) => !UNWANTED.test(name));
    classpath = [folder, ...wanted.map((name) => join(jars, name)), clientJar()].join(":");
    cluster = await LocalCluster.start({ masters: 3, workers: 2 });
    mkdirSync(join(folder, "home"));
    const lines = Array.from({ length: ROWS }, (_, id) => `${id},row ${id}\n`);
    writeFileSync(join(folder, "rows.csv"), lines.join(""));
    configure(folder, cluster.masters);
  });

  after(async () => {
    await cluster?.stop();
    rmSync(folder, { recursive: true, force: true });
  });

  /** @returns the rows of its queries, columns parted by tabs */
  async function hive(...statements: readonly string[]): Promise<readonly string[]> {
    const flags = ["-Xmx1g", "-XX:+UseSerialGC", ...OPEN_MODULES];
    const words = [...flags, CLI, "-e", statements.join("; ")];
    const env = { ...process.env, CLASSPATH: classpath };
    const { stdout } = await run(JAVA_17, words, { cwd: folder, env });
    return stdout.trimEnd().split("\n");
  }

  const sums = "SELECT k, count(*), sum(id), count(DISTINCT v) FROM parts GROUP BY k ORDER BY k";
  const insert = "INSERT OVERWRITE TABLE parts PARTITION (k) SELECT id, v, id % 3 FROM loaded";
  const whole = ["0\t3334\t16668333\t3334", "1\t3333\t16661667\t3333", "2\t3333\t16665000\t3333"];

  test("partitions are written, overwritten and read", async () => {
    const rows = await hive(
      "CREATE EXTERNAL TABLE loaded (id BIGINT, v STRING) ROW FORMAT DELIMITED FIELDS TERMINATED BY ','",
      `LOAD DATA LOCAL INPATH '${folder}/rows.csv' INTO TABLE loaded`,
      "CREATE EXTERNAL TABLE parts (id BIGINT, v STRING) PARTITIONED BY (k BIGINT) STORED AS PARQUET",
      insert,
      sums,
      "INSERT OVERWRITE TABLE parts PARTITION (k = 1) SELECT id, v FROM loaded WHERE id < 10",
      "INSERT INTO TABLE parts PARTITION (k = 1) SELECT id, v FROM loaded WHERE id < 10",
      sums,
    );
    assert.deepEqual(rows, [...whole, whole[0], "1\t20\t90\t10", whole[2]]);
  });

  test("… also while one leader after the other is killed", async () => {
    assert.deepEqual(await killLeadersDuring(cluster, hive(insert, sums)), whole);
  });
});
