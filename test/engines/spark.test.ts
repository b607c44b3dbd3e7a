/**
 * Spark with the unmodified Alluxio 2.9.4 client on a real local cluster: what its committers do,
 * every form of address, and jobs in the middle of which the leading master is killed.
 * @module
 */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { LocalCluster } from "../process/local_cluster.ts";
import { clientJar, type Jobs, OPEN_MODULES } from "./engine.ts";
import { killLeaderAt, killLeadersDuring } from "./interruption.ts";
import { assertPairs, canRunSpark, startSpark } from "./spark.ts";

const ROWS = 20_000;
const PARTS = 12;
/** As `jobs.py` has it. */
const ROWS_PER_PART = 5000;
const NAME = "my-alluxio-cluster";
const EVENTS = "/spark-events";

const isReady = canRunSpark();

/** The settings that docs/guide/engines.md gives, and a session that fits on a small machine. */
function settings(masters: readonly string[]): Readonly<Record<string, string>> {
  const names = masters.map((_, at) => `master${at + 1}`);
  const addresses = masters.map((address, at) => [
    `spark.hadoop.alluxio.master.rpc.address.${NAME}.${names[at]}`,
    address,
  ]);
  const options = [...OPEN_MODULES, `-Dalluxio.master.rpc.addresses=${masters.join(",")}`];
  return {
    "spark.driver.extraClassPath": clientJar(),
    "spark.driver.extraJavaOptions": options.join(" "),
    "spark.hadoop.fs.alluxio.impl": "alluxio.hadoop.FileSystem",
    "spark.hadoop.fs.AbstractFileSystem.alluxio.impl": "alluxio.hadoop.AlluxioFileSystem",
    // This client looks for logical names in Hadoop's configuration alone, not among Java's
    // options.
    [`spark.hadoop.alluxio.master.nameservices.${NAME}`]: names.join(","),
    ...Object.fromEntries(addresses),
    // A file that stays open, and grows, while leaders come and go.
    "spark.eventLog.enabled": "true",
    "spark.eventLog.rolling.enabled": "false",
    "spark.eventLog.compress": "false",
    "spark.eventLog.dir": `alluxio://${masters.join(";")}${EVENTS}`,
    // Executors are processes of their own, as in a real cluster.
    "spark.master": "local-cluster[2,1,640]",
    "spark.executor.memory": "640m",
    "spark.executor.extraClassPath": clientJar(),
    "spark.executor.extraJavaOptions": options.join(" "),
    "spark.driver.memory": "1g",
    "spark.sql.shuffle.partitions": "2",
    "spark.ui.enabled": "false",
    "spark.ui.showConsoleProgress": "false",
    "spark.log.level": "ERROR",
  };
}

describe("Spark with the unmodified Alluxio 2.9.4 client", { skip: !isReady }, () => {
  const folder = mkdtempSync(join(tmpdir(), "rockpool-spark-"));
  let cluster: LocalCluster;
  let spark: Jobs;
  let uri = "";

  before(async () => {
    cluster = await LocalCluster.start({ masters: 3, workers: 2 });
    uri = `alluxio://${cluster.masters.join(",")}`;
    assert.equal((await cluster.cli("fs", "mkdir", EVENTS)).exit, 0);
    spark = startSpark(settings(cluster.masters), folder);
  });

  after(async () => {
    await spark?.close();
    await cluster?.stop();
    rmSync(folder, { recursive: true, force: true });
  });

  /** A folder in which tasks and this test meet. */
  function meetingPlace(name: string): string {
    const place = join(folder, name);
    mkdirSync(place);
    return place;
  }

  const addresses: Readonly<Record<string, () => string>> = {
    commas: () => uri,
    semicolons: () => `alluxio://${cluster.masters.join(";")}`,
    "a logical name": () => `alluxio://ebj@${NAME}`,
    "no authority, with the masters in Java's options": () => "alluxio://",
  };
  for (const [at, [form, address]] of Object.entries(addresses).entries())
    test(`parquet and text are written and read by ${form}`, async () => {
      const base = `${address()}/addresses-${at}`;
      assertPairs(await spark.run("formats", { base, rows: ROWS, names: ["parquet"] }));
    });

  test("ORC, JSON and CSV come back", async () => {
    const names = ["orc", "json", "csv"];
    assertPairs(await spark.run("formats", { base: `${uri}/formats`, rows: ROWS, names }));
  });

  test("partitions, append and overwrite give what they should", async () => {
    const base = `${uri}/committers`;
    assertPairs(await spark.run("committers", { base, rows: ROWS, algorithm: 2 }));
  });

  // Algorithm 1 moves every file twice, the second time when all tasks have ended.
  for (const algorithm of [1, 2])
    test(`… also while one leader after the other is killed, with committer algorithm ${algorithm}`, async () => {
      const base = `${uri}/committers-${algorithm}`;
      const job = spark.run("committers", { base, rows: ROWS, algorithm });
      assertPairs(await killLeadersDuring(cluster, job));
    });

  test("a table of SQL keeps its partitions when one is overwritten", async () => {
    assert.deepEqual(await spark.run("table", { base: uri, rows: 300 }), [
      [0, 100, 14_850],
      [1, 33, 1617],
      [2, 100, 15_050],
    ]);
  });

  test("RDDs are written and read as text, with semicolons: Hadoop splits a list of paths at commas", async () => {
    const counts = await spark.run("words", { base: `alluxio://${cluster.masters.join(";")}` });
    assert.deepEqual(counts, Object.fromEntries([..."0123456789"].map((digit) => [digit, 100])));
  });

  test("a job that writes while leaders are killed ends with all of its rows", async () => {
    const place = meetingPlace("interrupted");
    const meetings = [3, 8];
    const [answer] = await Promise.all([
      spark.run("interrupted", { base: uri, parts: PARTS, meetings, folder: place }),
      killLeaderAt(cluster, place, meetings),
    ]);
    const rows = PARTS * ROWS_PER_PART;
    const [count, sum] = answer as readonly number[];
    assert.deepEqual([count, sum], [rows, (rows * (rows - 1)) / 2]);
  });

  // Alluxio's class for the newer of Hadoop's two interfaces, which Spark prefers for checkpoints,
  // takes no list of masters.
  const managers = "org.apache.spark.sql.execution.streaming.checkpointing";
  const streams = {
    "a logical name": {
      base: () => `alluxio://ebj@${NAME}/stream-1`,
      manager: `${managers}.FileContextBasedCheckpointFileManager`,
    },
    "a list of masters": {
      base: () => `${uri}/stream-2`,
      manager: `${managers}.FileSystemBasedCheckpointFileManager`,
    },
  };
  for (const [form, { base, manager }] of Object.entries(streams))
    test(`a stream with its checkpoints at ${form} goes on over killed leaders`, async () => {
      const place = meetingPlace(`stream by ${form}`);
      const meetings = [1, 3];
      const settings = { "spark.sql.streaming.checkpointFileManagerClass": manager };
      const [answer] = await Promise.all([
        spark.run("stream", { base: base(), files: 5, meetings, folder: place, settings }),
        killLeaderAt(cluster, place, meetings),
      ]);
      const [batches, sink] = answer as readonly (readonly number[])[];
      assert.deepEqual(batches?.slice(0, 2), [5000, 5 * 499_500]);
      assert.deepEqual(sink, batches);
    });

  test("the log of events that was written all the time is whole", async () => {
    await spark.close();
    const { stdout } = await cluster.cli("fs", "cat", `${EVENTS}/app-*`);
    const events = stdout.trimEnd().split("\n");
    assert.match(events[0] ?? "", /SparkListenerLogStart/);
    assert.match(events.at(-1) ?? "", /SparkListenerApplicationEnd/);
    for (const event of events) JSON.parse(event);
  });
});
