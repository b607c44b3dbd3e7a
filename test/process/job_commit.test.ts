/**
 * Jobs commit in the namespace and are durable at `_SUCCESS`, and small files take one journal entry.
 * @module
 */
import assert from "node:assert/strict";
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { finished } from "node:stream/promises";
import { after, before, test } from "node:test";
import { FileSystem } from "../../src/client/file_system.ts";
import { LocalCluster } from "./local_cluster.ts";

const NAMES = Array.from({ length: 10 }, (_, at) => `part-${at}`);
const WRITE_BACK = { writeType: "ASYNC_THROUGH" } as const;
let cluster: LocalCluster;
let files: FileSystem;

before(async () => {
  cluster = await LocalCluster.start({ masters: 3, workers: 1 });
  files = await FileSystem.connect({ masters: cluster.masters });
});
after(async () => {
  await files?.close();
  await cluster?.stop();
});

const inStore = (path: string) => join(cluster.dir, "underFSStorage", path);
const contentOf = (name: string) => (name === "part-0" ? "" : name);

/** Runs and commits a task. @returns its directory */
async function stage(output: string): Promise<string> {
  const [attempt, task] = [
    `${output}/_temporary/0/_temporary/attempt`,
    `${output}/_temporary/0/task`,
  ];
  for (const name of NAMES) await files.writeFile(`${attempt}/${name}`, contentOf(name));
  await files.rename(attempt, task);
  return task;
}

function assertStored(directory: string): void {
  for (const name of NAMES)
    assert.equal(readFileSync(inStore(`${directory}/${name}`), "utf8"), contentOf(name));
}

test("a small file takes one journal entry, and a write-through one more for its outcome", async () => {
  const { webPort } = cluster.node("master", await cluster.leader());
  const lastIndex = async () => {
    const metrics = await (await fetch(`http://localhost:${webPort}/metrics/prometheus/`)).text();
    return Number(/^Master_EmbeddedJournalLastAppliedIndex\S* (\d+)/m.exec(metrics)?.[1]);
  };
  for (const [writeType, entries] of [
    ["MUST_CACHE", 1],
    ["CACHE_THROUGH", 2],
  ] as const) {
    const write = (name: string) => files.writeFile(`/${writeType}/${name}`, name, { writeType });
    for (const name of ["makes the directory", "reserves ids"]) await write(name);
    const before = await lastIndex();
    for (const name of NAMES) await write(name);
    assert.equal((await lastIndex()) - before, entries * NAMES.length, writeType);
  }
});

test("a job stays out of the store until its commit, beside another that goes on", async () => {
  const task = await stage("/plain");
  await files.writeFile("/plain/.hive-staging_1/other", "other");
  await files.writeFile("/later", "later", WRITE_BACK);
  await cluster.until("the queue has passed the job", () => existsSync(inStore("/later")));
  assert.equal(existsSync(inStore("/plain")), false);
  await files.rename(task, "/plain/k=1");
  await files.writeFile("/plain/_SUCCESS", "");
  assertStored("/plain/k=1");
  assert.deepEqual(readdirSync(inStore("/plain")).sort(), ["_SUCCESS", "k=1"]);
});

test("a file that the store rejects fails the job, and leaves no marker", async () => {
  await files.writeFile("/rejected/part", "ours", { persistWaitMs: 3_600_000 });
  mkdirSync(inStore("/rejected"));
  writeFileSync(inStore("/rejected/part"), "external");
  await assert.rejects(files.writeFile("/rejected/_SUCCESS", ""), /\.part\.conflict-\d+/);
  assert.equal(await files.exists("/rejected/_SUCCESS"), false);
  await files.writeFile("/rejected/cached", "", { writeType: "MUST_CACHE" });
  await files.rename("/rejected/cached", "/rejected/_SUCCESS"); // a cache-only marker promises nothing
  assert.equal(readFileSync(inStore("/rejected/part"), "utf8"), "external");
});

test("a marker that is renamed into place is stored when the rename returns", async () => {
  await files.writeFile("/renamed/_temporary/summary", "summary");
  await files.rename("/renamed/_temporary/summary", "/renamed/_SUCCESS");
  assert.equal(readFileSync(inStore("/renamed/_SUCCESS"), "utf8"), "summary");
});

test("a job succeeds although the store rejects the marker itself", async () => {
  const out = await files.createFile("/taken/_SUCCESS", WRITE_BACK);
  mkdirSync(inStore("/taken"));
  writeFileSync(inStore("/taken/_SUCCESS"), "external");
  await finished(out.end("ours"));
  assert.equal(readFileSync(inStore("/taken/_SUCCESS"), "utf8"), "external");
});

test("a job with write-back is durable although the worker and the leader are killed during its commit", async () => {
  const writeBack = new Map([["alluxio.user.file.writetype.default", "ASYNC_THROUGH"]]);
  await files.setPathDefaults("/killed", writeBack);
  const task = await stage("/killed");
  for (const name of NAMES) {
    if (name === "part-5") cluster.kill("worker", 1, "SIGKILL");
    await files.rename(`${task}/${name}`, `/killed/${name}`);
  }
  await files.delete("/killed/_temporary", { isRecursive: true });
  const leader = await cluster.leader();
  const logged = cluster.log("master", leader).length;
  const success = files.writeFile("/killed/_SUCCESS", "");
  await cluster.until("the commit waits", () =>
    cluster.log("master", leader).includes("jobCommitDelayed", logged),
  );
  cluster.kill("master", leader, "SIGKILL");
  assert.equal(await files.exists("/killed/_SUCCESS"), false);
  await Promise.all([
    cluster.startProcess("worker", 1),
    success.then(() => assertStored("/killed")),
  ]);
});

test("a rename out of a staging directory outlasts a restart of the worker", async () => {
  const task = await stage("/restarted");
  cluster.kill("worker", 1, "SIGKILL");
  const leader = await cluster.leader();
  const logged = cluster.log("master", leader).length;
  const renamed = files.rename(task, "/restarted/k=1").then(() => assertStored("/restarted/k=1"));
  const isWaiting = () => cluster.log("master", leader).includes("jobCommitDelayed", logged);
  await Promise.race([renamed, cluster.until("the rename waits", isWaiting)]);
  await Promise.all([cluster.startProcess("worker", 1), renamed]);
});

test("a worker that stops persists staged files", async () => {
  await files.writeFile("/stopped/_temporary/part", "staged");
  await cluster.cli("local", "stop", "worker", "1", "--dir", cluster.dir);
  assert.equal(readFileSync(inStore("/stopped/_temporary/part"), "utf8"), "staged");
});
