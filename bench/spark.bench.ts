/**
 * A Spark job writes Parquet files to a bucket: directly, with Hadoop's committer and with the magic
 * one, and through Rockpool with its default write type. The store is MinIO behind a proxy with 30 ms
 * to the first byte. When the job returns, the bucket must have all its files.
 *
 * `node scripts/bench.mjs spark [--tasks=10] [--routes=A,B]`. Each task writes ten files of 110 kB.
 * With `--routes`, no result is stored. Needs a JDK, Maven, Python, and MinIO or micromamba.
 * @module
 */
import assert from "node:assert/strict";
import { loadavg } from "node:os";
import { FileSystem } from "../src/client/file_system.ts";
import { s3aSettings, sparkSetup } from "../test/engines/setup.ts";
import { s3aForSpark, startSpark } from "../test/engines/spark.ts";
import { LocalCluster } from "../test/process/local_cluster.ts";
import { DistantStore, FAR, NEAR } from "../test/services/distant_store.ts";
import { type Minio, mountOptionsFor, startMinio } from "../test/services/minio_server.ts";
import { ACCESS_KEY, SECRET_KEY } from "../test/services/s3_servers.ts";
import { withCleanUp } from "./clean_up.ts";
import { numberFlag, printTable, saveResults, textFlag } from "./harness.ts";

const TASKS = numberFlag("tasks", 10);
const BUCKET = "lake";
const CLOUD = "org.apache.spark.internal.io.cloud";

type Route = { readonly base: string; readonly settings?: object; readonly requestsMax?: number };

const SQL = "org.apache.spark.sql.execution.datasources";
const ROUTES: Readonly<Record<string, Route>> = {
  rockpool: { base: `alluxio://ebj@rockpool/${BUCKET}`, requestsMax: 500 },
  "negative-cache": { base: `alluxio://ebj@rockpool/${BUCKET}`, requestsMax: 250 },
  "write-back": { base: `alluxio://ebj@rockpool/${BUCKET}`, requestsMax: 500 },
  magic: {
    base: `s3a://${BUCKET}`,
    settings: {
      "fs.s3a.committer.name": "magic",
      "spark.sql.sources.commitProtocolClass": `${CLOUD}.PathOutputCommitProtocol`,
      "spark.sql.parquet.output.committer.class": `${CLOUD}.BindingParquetOutputCommitter`,
    },
  },
  s3a: { base: `s3a://${BUCKET}` },
};

async function sparkSettings(cluster: LocalCluster, endpoint: string) {
  const ours = await sparkSetup(cluster);
  const path = "spark.driver.extraClassPath";
  return {
    ...ours,
    ...s3aSettings(endpoint, ACCESS_KEY, SECRET_KEY, "spark.hadoop."),
    [path]: `${ours[path]}:${s3aForSpark()}`,
    "spark.hadoop.fs.s3a.committer.name": "file",
    "spark.sql.sources.commitProtocolClass": `${SQL}.SQLHadoopMapReduceCommitProtocol`,
    "spark.sql.parquet.output.committer.class": "org.apache.parquet.hadoop.ParquetOutputCommitter",
    "spark.master": "local[1]",
    "spark.driver.extraJavaOptions": "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC",
    "spark.ui.enabled": "false",
    "spark.ui.showConsoleProgress": "false",
    "spark.log.level": "ERROR",
  };
}

async function mountBucket(cluster: LocalCluster, files: FileSystem, endpoint: string) {
  const mounted = await cluster.cli(
    "fs",
    "mount",
    ...mountOptionsFor(endpoint),
    `/${BUCKET}`,
    `s3://${BUCKET}/`,
  );
  assert.equal(mounted.exit, 0, mounted.stderr);
  const set = (path: string, key: string, value: string) =>
    files.setPathDefaults(path, new Map([[key, value]]));
  if (selected.includes("negative-cache"))
    await set(`/${BUCKET}/negative-cache`, "rockpool.user.metadata.negative.cache", "true");
  if (selected.includes("write-back"))
    await set(`/${BUCKET}/write-back`, "alluxio.user.file.writetype.default", "ASYNC_THROUGH");
}

async function assertStored({ client }: Minio, prefix: string): Promise<void> {
  const { Contents = [] } = await client.listObjectsV2({ Bucket: BUCKET, Prefix: prefix });
  const keys = Contents.map(({ Key = "" }) => Key.slice(prefix.length));
  assert.equal(keys.filter((key) => /^k=\d\/.*\.parquet$/.test(key)).length, 10 * TASKS);
  assert.ok(keys.includes("_SUCCESS"));
}

const selected = textFlag("routes", Object.keys(ROUTES).join()).split(",");
const rows: { route: string; seconds: number; requests: number; load: number }[] = [];

await withCleanUp(async (defer) => {
  const minio = await startMinio(BUCKET);
  defer(() => minio.stop());
  const store = await DistantStore.start(minio.port);
  defer(() => store.stop());
  const cluster = await LocalCluster.start({ masters: 3, workers: 1 });
  defer(() => cluster.stop());
  const files = await FileSystem.connect({ masters: cluster.masters });
  defer(() => files.close());
  // Taken before the mount, or they would send s3a:// through the cluster, too.
  const settings = await sparkSettings(cluster, store.endpoint);
  await mountBucket(cluster, files, store.endpoint);
  const spark = startSpark(settings, cluster.dir);
  defer(() => spark.close());

  for (const route of ["disk", ...selected]) {
    const {
      base,
      settings = {},
      requestsMax = Infinity,
    }: Route = route === "disk"
      ? { base: `file://${cluster.dir}` }
      : (ROUTES[route] ?? assert.fail(`No route is called ${route}`));
    const write = (name: string, tasks: number) =>
      spark.run("partitioned", { path: `${base}/${route}/${name}`, tasks, settings });
    store.distance = NEAR;
    await write("warm-up", 1);
    await store.takeCounts();
    store.distance = FAR;
    const begunMs = performance.now();
    await write("table", TASKS);
    const seconds = Math.round((performance.now() - begunMs) / 100) / 10;
    if (route !== "disk") await assertStored(minio, `${route}/table/`);
    const { requests } = await store.takeCounts();
    rows.push({ route, seconds, requests, load: loadavg()[0] ?? 0 });
    console.error(rows.at(-1));
    if (requests > requestsMax && TASKS <= 10) {
      console.error(`MISSED: ${route} may make ${requestsMax} requests`);
      process.exitCode = 1;
    }
  }
});
printTable(
  ["route", "seconds", "requests", "load"],
  rows.map(({ route, seconds, requests, load }) => [route, seconds, String(requests), load]),
);
saveResults("spark", { rows }, ["routes"]);
