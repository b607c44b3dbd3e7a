/**
 * Two teams share a cluster.
 * @module
 */
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { FileSystem } from "../../src/client/file_system.ts";
import { LocalCluster } from "./local_cluster.ts";

const FILE = Buffer.alloc(1024 * 1024);
const pathsIn = (directory: string, count: number) =>
  Array.from({ length: count }, (_, name) => `${directory}/${name}`);
const [TEAM_A, TEAM_B] = [pathsIn("/lake/a", 6), pathsIn("/lake/b", 80)];
let cluster: LocalCluster;
let files: FileSystem;

before(async () => {
  cluster = await LocalCluster.start({ masters: 1, workers: 1, workerBytes: 16 * FILE.length });
  files = await FileSystem.connect({ masters: cluster.masters });
  const store = join(cluster.dir, "lake");
  for (const name of ["a", "b"]) mkdirSync(join(store, name), { recursive: true });
  for (const path of [...TEAM_A, ...TEAM_B]) writeFileSync(join(cluster.dir, path), FILE);
  await files.mount("/lake", store);
});
after(async () => {
  await files?.close();
  await cluster?.stop();
});

test("a share outlasts a restart, and five times the cache of scans, loads and writes", async () => {
  const set = await cluster.cli("fs", "quota", "set", "/lake/a", "--cache", "6MB");
  assert.equal(set.exit, 0, set.stderr);
  cluster.kill("master", 1, "SIGKILL");
  await cluster.until("it is down", () => !cluster.isRunning("master", 1));
  await cluster.startProcess("master", 1);
  await files.writeFile("/lake/a/first", "x");
  await cluster.until("the worker knows of the share", async () => {
    return ((await files.quotas.all()).quotas[0]?.cachedBytes ?? 0) > 0;
  });
  await files.delete("/lake/a/first");
  for (const path of TEAM_A) await files.readFile(path);
  await cluster.until("the share is in use", async () =>
    /6.00MB +6.00MB +\/lake\/a/.test((await cluster.cli("fs", "quota", "show")).stdout),
  );
  const load = await cluster.cli("fs", "load", "/lake/b");
  assert.match(load.stderr + load.stdout, /it needs 80.00MB, and there are 10.00MB/);
  for (const path of TEAM_B) await files.readFile(path);
  for (const path of TEAM_B) await files.load(path);
  for (const path of pathsIn("/lake/out", 80)) await files.writeFile(path, FILE);
  await cluster.until("the leader knows of all evictions", async () => {
    return (await files.getStatus("/lake/out/0")).blocks[0]?.locations.length === 0;
  });
  for (const path of TEAM_A)
    assert.equal((await files.getStatus(path)).blocks[0]?.locations.length, 1, path);
});

test("top and the metrics give the team's hits, and its bytes and requests of the store", async () => {
  for (const path of TEAM_A) await files.readFile(path);
  await files.writeFile("/lake/a/new", "x");
  const bytes = TEAM_A.length * FILE.length;
  const costs = async () => (await files.admin.activity({})).costs?.[0];
  await cluster.until("the worker has reported", async () => {
    const { hitBytes = 0, writes = 0 } = (await costs()) ?? {};
    return hitBytes >= bytes && writes > 0;
  });
  const { path, id, hitBytes, missBytes, storeBytes, reads } = (await costs()) ?? assert.fail();
  assert.deepEqual(
    { path, hitBytes, missBytes, storeBytes, reads },
    { path: "/lake/a", hitBytes: bytes, missBytes: bytes, storeBytes: bytes, reads: 6 },
  );
  assert.match((await cluster.cli("top", "--once")).stdout, /QUOTA +ID +HITS.*\n\/lake\/a +\d+ +6/);
  const url = `http://localhost:${cluster.node("master", 1).webPort}/metrics/prometheus/`;
  const series = `^Rockpool_DirectoryStoreBytes{directory="${id}"} ${bytes}$`;
  assert.match(await (await fetch(url)).text(), new RegExp(series, "m"));
});
