/**
 * A planned stop of a worker loses no closed file, and names those that it could not persist.
 * @module
 */
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { FileSystem } from "../../src/client/file_system.ts";
import { LocalCluster } from "./local_cluster.ts";

/** Only a drain persists such a file during a test. */
const DELAYED = { persistWaitMs: 3_600_000 };
const WRITE_BACK = { writeType: "ASYNC_THROUGH" } as const;
let cluster: LocalCluster;
let files: FileSystem;
let store: string;

before(async () => {
  cluster = await LocalCluster.start({ masters: 1, workers: 2 });
  files = await FileSystem.connect({ masters: cluster.masters });
  store = join(cluster.dir, "store");
  mkdirSync(store);
  await files.mount("/m", store);
});
after(async () => {
  await files?.close();
  await cluster?.stop();
});

const stop = (...node: string[]) => cluster.cli("local", "stop", ...node, "--dir", cluster.dir);
const onFirst = () => files.onWorkers([`localhost:${cluster.node("worker", 1).rpcPort}`]);
const textAt = async (path: string, client = files) =>
  `${Buffer.from(await client.readFile(path))}`;

test("fsadmin drain stores what waits, or fails and names it", async () => {
  await files.writeFile("/m/d/log", "a", { writeType: "CACHE_THROUGH" });
  await files.appendFile("/m/d/log", "b", WRITE_BACK);
  await files.writeFile("/m/d/_temporary/staged", "c");
  await files.posix.symlink("nowhere", "/m/d/link", WRITE_BACK);
  await files.posix.mknod("/m/d/fifo", { type: "fifo", ...WRITE_BACK });
  await files.writeFile("/m/d/scratch", "-", { writeType: "MUST_CACHE" });
  for (const name of ["delayed", "blocked/f"]) await files.writeFile(`/m/d/${name}`, "d", DELAYED);
  writeFileSync(join(store, "d/blocked"), "an external file in the place of a directory");
  const { exit, stderr } = await cluster.cli("fsadmin", "drain");
  assert.notEqual(exit, 0);
  assert.match(stderr, /\/m\/d\/blocked\/f: /);
  await files.rename("/m/d/blocked/f", "/m/d/moved");
  assert.equal((await cluster.cli("fsadmin", "drain")).exit, 0);
  const names = ["log", "_temporary/staged", "delayed", "moved"];
  assert.equal(names.map((name) => readFileSync(join(store, "d", name))).join(), "ab,c,d,d");
  assert.equal((await files.getStatus("/m/d/scratch")).isPersisted, false);
  await files.delete("/m/d/scratch");
});

test("files that are closed before and during SIGTERM do not need that worker", async () => {
  const closed: string[] = [];
  const writers = ["a", "b", "c"].map(async (name) => {
    for (let number = 0; cluster.isRunning("worker", 1) && number < 100; number++) {
      const path = `/m/${name}${number}`;
      await files.writeFile(path, path, { ...DELAYED, isStaged: name === "c" });
      if (closed.push(path) === 30) cluster.kill("worker", 1, "SIGTERM");
    }
  });
  await Promise.all(writers);
  await cluster.until("the worker has ended", () => !cluster.isRunning("worker", 1));
  for (const path of closed) assert.equal(await textAt(path), path);
  const { stdout, stderr } = await stop();
  assert.match(stdout, /worker 2: Persisting \d+ files/);
  assert.equal(stderr, "");
  for (const path of closed) assert.equal(readFileSync(join(store, path.slice(2)), "utf8"), path);
  await cluster.startAll();
});

test("rejected and cache-only files are named, and their readers wait for the restart", async (t) => {
  await onFirst().writeFile("/m/cached", "cached", { writeType: "MUST_CACHE" });
  await onFirst().writeFile("/m/taken/f", "ours", DELAYED);
  writeFileSync(join(store, "taken"), "external");
  const { stderr } = await stop("worker", "1");
  assert.match(stderr, /not yet persisted \(\/m\/taken\/f\); .* cache \(\/m\/cached\).*fs persist/);
  let retryCount = 0;
  const reader = await FileSystem.connect({
    masters: cluster.masters,
    onRetry: () => retryCount++,
  });
  t.after(() => reader.close());
  const read = textAt("/m/cached", reader);
  await Promise.race([read, cluster.until("the reader waits", () => retryCount > 0)]);
  await cluster.startProcess("worker", 1);
  assert.equal(await read, "cached");
});

test("a second signal ends the wait for an unavailable store, and the next start finishes", async () => {
  await onFirst().writeFile("/m/late", "late", DELAYED);
  renameSync(store, `${store}.away`);
  const logged = cluster.log("worker", 1).length;
  const stopped = stop("worker", "1");
  await cluster.until("it drains", () => cluster.log("worker", 1).includes("draining", logged));
  cluster.kill("worker", 1, "SIGTERM");
  assert.match((await stopped).stderr, /not yet persisted \(.*\/m\/late/);
  renameSync(`${store}.away`, store);
  await cluster.startProcess("worker", 1);
  await files.getStatus("/m/late", { awaitsPersist: true });
  assert.equal(readFileSync(join(store, "late"), "utf8"), "late");
});
