/**
 * An operator sees whether the cache helps, and whether data is at risk.
 * @module
 */
import assert from "node:assert/strict";
import { mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import type { HealthWithHistory } from "../../src/base/telemetry/health_report.ts";
import { FileSystem } from "../../src/client/file_system.ts";
import { LocalBlocks } from "../../src/daemon/local_blocks.ts";
import { MetricType } from "../../src/network/proto/gen/common.ts";
import { MetricsMasterClientService } from "../../src/network/proto/gen/metric_master.ts";
import { openChannel } from "../../src/network/rpc/channel.ts";
import { LocalCluster } from "./local_cluster.ts";

const FILE_BYTES = 2 * 1024 * 1024;
let cluster: LocalCluster;
let files: FileSystem;
let store = "";

const get = (path: string) => fetch(`http://localhost:${cluster.node("master", 1).webPort}${path}`);
const health = async () =>
  (await (await get("/api/v1/rockpool/problems")).json()) as HealthWithHistory;
const scrape = async () => (await get("/metrics/prometheus/")).text();

before(async () => {
  cluster = await LocalCluster.start({ masters: 1, workers: 1 });
  files = await FileSystem.connect({ masters: cluster.masters, localBlocks: new LocalBlocks() });
  store = join(cluster.dir, "store");
  mkdirSync(join(store, "hot"), { recursive: true });
  writeFileSync(join(store, "hot", "file"), Buffer.alloc(FILE_BYTES));
  await files.mount("/lake", store);
});
after(async () => {
  await files?.close();
  await cluster?.stop();
});

test("the hit rate counts short-circuit reads of both kinds of client", async () => {
  const path = "/lake/hot/file";
  await files.readFile(path);
  await cluster.until(
    "the file is cached",
    async () => (await files.getStatus(path)).blocks[0]?.locations.length === 1,
  );
  for (let reads = 0; reads < 3; reads++) await files.readFile(path);
  const channel = openChannel({
    host: "localhost",
    port: cluster.node("master", 1).rpcPort,
    auth: { kind: "simple", user: cluster.user },
  });
  // As Alluxio's client reports six reads.
  const metrics = [
    {
      instance: "Client",
      name: "BytesReadLocal",
      value: 6 * FILE_BYTES,
      metricType: MetricType.COUNTER,
    },
  ];
  await channel.unary(MetricsMasterClientService.methods.MetricsHeartbeat, {
    options: { clientMetrics: [{ metrics }] },
  });
  channel.close();
  await cluster.until(
    "the worker has reported",
    async () => (await health()).cache.savedRequests >= 3,
  );
  const { cache, problems } = await health();
  assert.deepEqual(cache, { hitBytes: 9 * FILE_BYTES, missBytes: FILE_BYTES, savedRequests: 3 });
  assert.deepEqual(problems, []);
  assert.match(await scrape(), /^Cluster_CacheHitRate 0.9$/m);
  assert.match((await cluster.cli("info", "report")).stdout, /Cache Hit Rate: 90.0%/);
});

test("a store that is down, and the files that wait for it, show until it is back", async () => {
  await cluster.cli("fs", "ls", "/lake");
  renameSync(store, `${store}.away`);
  writeFileSync(store, "");
  for (const name of ["a", "b", "c"])
    await files.writeFile(`/lake/${name}`, "xy", { writeType: "ASYNC_THROUGH" });
  const lake = async () => (await health()).stores.find(({ path }) => path === "/lake");
  await cluster.until("the store is down", async () => (await lake())?.state === "down");
  const { stdout } = await cluster.cli("info", "doctor");
  assert.match(stdout, /ERROR: The under store of \/lake .* is down/);
  assert.match(stdout, /ERROR: 3 files are only in the cache/);
  assert.match(
    (await cluster.cli("info", "report")).stdout,
    /Persist Backlog: 3 files, 6B, oldest \d+ s/,
  );
  const lines = (await scrape()).split("\n");
  for (const line of [
    "Master_FilesToBePersisted 3",
    'Rockpool_StoreUp{mount="/lake"} 0',
    'Rockpool_StoreUp{mount="/"} 1',
  ])
    assert.ok(lines.includes(line), line);
  rmSync(store);
  renameSync(`${store}.away`, store);
  await cluster.cli("fsadmin", "retryChanges", "--all");
  await cluster.until("all is persisted", async () => (await health()).backlog.fileCount === 0);
  await cluster.until("the store is back", async () => (await lake())?.state !== "down");
});

test("the master keeps a history, with the hottest directories", async () => {
  await cluster.until("a directory is hot", async () => (await health()).hotDirectories.length > 0);
  const { history, hotDirectories } = await health();
  assert.deepEqual(
    hotDirectories.map(({ path }) => path),
    ["/lake/hot"],
  );
  assert.ok(history.some(({ missBytes }) => missBytes > 0));
});

test("a file that is only in the cache is named, except to callers without a login", async () => {
  await files.writeFile("/secret-name", "x", { writeType: "MUST_CACHE" });
  const { stdout } = await cluster.cli("info", "report");
  assert.match(stdout, /WARNING: 1 file is only in the cache.*\n.*fs persist.*\n +- \/secret-name/);
  const open = await (await get("/api/v1/rockpool/health")).text();
  assert.match(open, /1 file is only in the cache/);
  assert.doesNotMatch(open, /secret-name|\/lake\/hot/);
  await files.delete("/secret-name");
  assert.doesNotMatch((await cluster.cli("info", "report")).stdout, /only in the cache/);
});

test("a silent worker is named, and a load waits for it", async () => {
  writeFileSync(join(store, "hot", "cold"), "cold");
  await files.getStatus("/lake/hot/cold", { loadMetadata: "ALWAYS" });
  const fresh = await FileSystem.connect({ masters: cluster.masters });
  const isNamed = async () => (await health()).problems.some(({ text }) => /^Silent/.test(text));
  cluster.kill("worker", 1, "SIGSTOP");
  const load = fresh.load("/lake/hot/cold").finally(() => fresh.close());
  const named = cluster.until("the worker is named", isNamed);
  const resumed = named.finally(() => cluster.kill("worker", 1, "SIGCONT"));
  const [outcome] = await Promise.all([load, resumed]);
  assert.equal(outcome, "loaded");
  await cluster.until("the worker is back", async () => !(await isNamed()));
});

test("a load waits for the worker of a cache-only file to register with a new master", async () => {
  await files.writeFile("/only", "x", { writeType: "MUST_CACHE" });
  cluster.kill("worker", 1, "SIGSTOP");
  const restart = async () => {
    cluster.kill("master", 1, "SIGKILL");
    await cluster.until("it is down", () => !cluster.isRunning("master", 1));
    await cluster.startProcess("master", 1);
    const load = files.load("/only");
    load.catch(() => {}); // awaited below
    assert.deepEqual((await files.getStatus("/only")).blocks[0]?.locations, []);
    return { load };
  };
  const { load } = await restart().finally(() => cluster.kill("worker", 1, "SIGCONT"));
  assert.equal(await load, "cached");
});
