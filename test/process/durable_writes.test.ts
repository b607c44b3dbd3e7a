/**
 * With default settings, the under store has every write that has succeeded. Write-back is a choice.
 * @module
 */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { finished } from "node:stream/promises";
import { after, before, describe, type TestContext, test } from "node:test";
import { PutObjectCommand } from "@aws-sdk/client-s3";
import { FileSystem } from "../../src/client/file_system.ts";
import type { ConnectOptions } from "../../src/client/options.ts";
import { nodeDir } from "../../src/tools/local/cluster_files.ts";
import { edgePackage } from "./edge_package.ts";
import { type ClusterOptions, LocalCluster } from "./local_cluster.ts";
import { S3Proxy } from "./s3_proxy.ts";

const MIB = 2 ** 20;
const CACHE_BYTES = 8 * MIB;
const WRITE_BACK = "alluxio.user.file.writetype.default=ASYNC_THROUGH";

/** Starts a cluster before the tests of the calling suite, and stops it after them. */
function useCluster(options: ClusterOptions) {
  let cluster: LocalCluster;
  let files: FileSystem;
  before(async () => {
    cluster = await LocalCluster.start(options);
    files = await FileSystem.connect({ masters: cluster.masters });
  });
  after(async () => {
    await files?.close();
    await cluster?.stop();
  });
  const inStore = (path: string) => join(cluster.dir, "underFSStorage", path);
  return {
    get cluster() {
      return cluster;
    },
    get files() {
      return files;
    },
    inStore,
    assertStored: (path: string, bytes: Buffer) =>
      assert.ok(bytes.equals(readFileSync(inStore(path))), `the store has ${path}`),
    async run(...words: readonly string[]): Promise<string> {
      const { exit, stdout, stderr } = await cluster.cli(...words);
      assert.equal(exit, 0, stdout + stderr);
      return stdout;
    },
    async connect(t: TestContext, more: Partial<ConnectOptions>): Promise<FileSystem> {
      const client = await FileSystem.connect({ ...more, masters: cluster.masters });
      t.after(() => client.close());
      return client;
    },
    async killWorker(number: number): Promise<void> {
      cluster.kill("worker", number, "SIGKILL");
      await cluster.until("the worker has ended", () => !cluster.isRunning("worker", number));
    },
  };
}

describe("default writes with one worker", () => {
  const world = useCluster({ masters: 1, workers: 1, workerBytes: CACHE_BYTES });
  const { inStore, assertStored, run, connect } = world;
  let proxy: S3Proxy;
  before(async () => {
    proxy = await S3Proxy.start(world.cluster, `rockpool.rest.user=${world.cluster.user}`);
    await world.files.createDirectory("/bucket", { mode: 0o777 });
  });
  after(() => proxy?.stop());

  async function post(path: string, body: string | Buffer<ArrayBuffer> = "{}"): Promise<string> {
    const response = await fetch(`${proxy.endpoint}/api/v1/${path}`, { method: "POST", body });
    const text = await response.text();
    assert.equal(response.status, 200, text);
    return text;
  }

  /** Each writes to a path directly below /bucket. */
  const writers: Record<string, (path: string, bytes: Buffer<ArrayBuffer>) => Promise<unknown>> = {
    library: (path, bytes) => world.files.writeFile(path, bytes),
    async command(path, bytes) {
      const source = join(world.cluster.dir, "source");
      writeFileSync(source, bytes);
      await run("fs", "copyFromLocal", source, path);
    },
    async append(path, bytes) {
      await world.files.writeFile(path, bytes.subarray(0, 10));
      await world.files.appendFile(path, bytes.subarray(10));
    },
    async s3(path, bytes) {
      const s3 = proxy.connect({ maxAttempts: 1 });
      const object = { Bucket: "bucket", Key: path.slice("/bucket/".length), Body: bytes };
      await s3.send(new PutObjectCommand(object)).finally(() => s3.destroy());
    },
    async rest(path, bytes) {
      const stream = await post(`paths/${path}/create-file`);
      await post(`streams/${stream}/write`, bytes);
      await post(`streams/${stream}/close`);
    },
    async edge(path, bytes) {
      const edge = await edgePackage();
      const client = edge.connect({
        masters: [`http://localhost:${world.cluster.node("master", 1).webPort}`],
        token: (await run("token", "add", "ann")).trim(),
      });
      await edge.writeFile(client, path, bytes).finally(() => client.close());
    },
  };

  test("what any client has written outlives a worker that loses its cache", async () => {
    const { cluster, files } = world;
    const bytes = randomBytes(100_000);
    for (const [name, write] of Object.entries(writers)) {
      await write(`/bucket/${name}`, bytes);
      assertStored(`/bucket/${name}`, bytes);
    }
    await files.posix.link("/bucket/library", "/bucket/hard");
    assertStored("/bucket/hard", bytes);
    await files.posix.symlink("library", "/bucket/soft");
    assert.match(readFileSync(inStore("/bucket/soft"), "utf8"), /library/);

    await world.killWorker(1);
    const cache = join(nodeDir(cluster.dir, cluster.node("worker", 1)), "cache");
    for (const name of readdirSync(cache)) rmSync(join(cache, name), { recursive: true });
    await cluster.startProcess("worker", 1);
    for (const name of [...Object.keys(writers), "hard"])
      assert.ok(bytes.equals(await files.readFile(`/bucket/${name}`)), name);
  });

  for (const [name, write] of Object.entries(writers))
    test(`a file that is larger than the cache is stored: ${name}`, async () => {
      const [path, bytes] = [`/bucket/large-${name}`, randomBytes(2 * CACHE_BYTES + 5)];
      await write(path, bytes);
      assertStored(path, bytes);
      assert.ok(bytes.equals(await world.files.readFile(path)));
    });

  test("an external writer cannot create a file that the cluster has created", async () => {
    await world.files.writeFile("/first/1.json", "ours");
    const create = () => writeFileSync(inStore("/first/1.json"), "external", { flag: "wx" });
    assert.throws(create, { code: "EEXIST" });
  });

  test("the close of a file fails when an external writer has taken its name", async () => {
    const out = await world.files.createFile("/second/1.json");
    mkdirSync(inStore("/second"), { recursive: true });
    writeFileSync(inStore("/second/1.json"), "external", { flag: "wx" });
    await assert.rejects(finished(out.end("ours")), { status: "ALREADY_EXISTS" });
    assert.equal(Buffer.from(await world.files.readFile("/second/1.json")).toString(), "external");
    assertStored("/second/1.json", Buffer.from("external"));
    await world.cluster.until(
      "the staged bytes are removed",
      () => readdirSync(inStore("/second")).join() === "1.json",
    );
  });

  test("a rename out of a staging directory stores what it moves, and nothing else", async () => {
    const { files } = world;
    const bytes = randomBytes(1000);
    for (const name of ["task/a", "task/k=1/b", "task/_temporary/inner", "c", "left"])
      await files.writeFile(`/job/_temporary/${name}`, bytes);
    await files.rename("/job/_temporary/task", "/job/_temporary/done");
    assert.equal(existsSync(inStore("/job")), false);
    await files.rename("/job/_temporary/done", "/job/out");
    for (const name of ["a", "k=1/b"]) assertStored(`/job/out/${name}`, bytes);
    await files.rename("/job/_temporary/c", "/job/c");
    assertStored("/job/c", bytes);
    for (const path of ["/job/_temporary", "/job/out/_temporary"])
      assert.equal(existsSync(inStore(path)), false, path);
    await files.delete("/job", { isRecursive: true });
  });

  test("a write waits for the only worker, which an operator has stopped", async (t) => {
    const { cluster } = world;
    await run("local", "stop", "worker", "1", "--dir", cluster.dir);
    let retryCount = 0;
    // A write has its own limit, which is longer than that for a cluster without workers.
    const timeouts = { workerAbsenceMs: 1 };
    const client = await connect(t, { timeouts, onRetry: () => retryCount++ });
    const bytes = randomBytes(2 * MIB);
    const written = client.writeFile("/during the restart", bytes);
    await Promise.race([written, cluster.until("the write waits", () => retryCount > 1)]);
    await cluster.startProcess("worker", 1);
    await written;
    assertStored("/during the restart", bytes);
  });

  /** Only write-back acknowledges a file whose name the store has given to another one. */
  async function writesBack(client: FileSystem, path: string, options = {}): Promise<boolean> {
    const out = await client.createFile(path, { ...options, blockSizeBytes: MIB });
    mkdirSync(join(inStore(path), ".."), { recursive: true });
    writeFileSync(inStore(path), "external");
    try {
      await finished(out.end("ours"));
      return true;
    } catch (error) {
      assert.equal((error as { status?: string }).status, "ALREADY_EXISTS");
      return false;
    }
  }

  test("a client can choose write-back, for a file or for all", async (t) => {
    const chosen = { writeType: "ASYNC_THROUGH" } as const;
    assert.equal(await writesBack(world.files, "/chosen/file", chosen), true);
    assert.equal(await writesBack(await connect(t, chosen), "/chosen/client"), true);
    assert.equal(await writesBack(world.files, "/chosen/not"), false);
  });

  test("a path's default chooses write-back below it, also for clients that do not read it", async (t) => {
    await run("fsadmin", "pathConf", "add", "--property", WRITE_BACK, "/scratch");
    for (const clusterDefaults of [true, false]) {
      const client = await connect(t, { clusterDefaults });
      assert.equal(await writesBack(client, `/scratch/${clusterDefaults}`), true);
      assert.equal(await writesBack(client, `/scratched/${clusterDefaults}`), false);
    }
    const through = { writeType: "CACHE_THROUGH" } as const;
    assert.equal(await writesBack(world.files, "/scratch/through", through), false);
  });

  test("local start --write-back chooses it for all clients", async (t) => {
    const { dir } = world.cluster;
    await run("local", "stop", "--dir", dir);
    await run("local", "start", "--write-back", "--dir", dir);
    for (const clusterDefaults of [true, false]) {
      const client = await connect(t, { clusterDefaults });
      assert.equal(await writesBack(client, `/all/${clusterDefaults}`), true);
    }
  });
});

describe("default writes while processes are killed", () => {
  const world = useCluster({ masters: 3, workers: 2 });
  const { assertStored, inStore } = world;
  const addressOf = (number: number) => `localhost:${world.cluster.node("worker", number).rpcPort}`;

  /** Writes a file of several blocks to the first worker. The fault comes during its upload. */
  async function writeAround(directory: string, fault: () => Promise<void>): Promise<void> {
    const [path, bytes] = [`${directory}/f`, randomBytes(5 * MIB + 5)];
    const client = world.files.onWorkers([addressOf(1)]);
    const out = await client.createFile(path, { blockSizeBytes: MIB });
    const written = finished(out);
    out.write(bytes.subarray(0, 3 * MIB));
    const stagedBytes = () =>
      readdirSync(inStore(directory)).map((name) => statSync(inStore(`${directory}/${name}`)).size);
    await world.cluster.until("full blocks are uploaded", () => stagedBytes()[0] === 3 * MIB);
    await fault();
    out.end(bytes.subarray(3 * MIB));
    await written;
    assertStored(path, bytes);
    await world.cluster.until("no staged file is left", () => stagedBytes().length === 1);
  }

  test("a file of several blocks outlasts a restart of its worker", () =>
    writeAround("/restart", async () => {
      await world.killWorker(1);
      await world.cluster.startProcess("worker", 1);
    }));

  test("a file of several blocks outlasts a failover", () =>
    writeAround("/failover", async () => {
      world.cluster.kill("master", await world.cluster.leader(), "SIGKILL");
    }));

  test("a small file whose worker is killed before its upload is written through another", async () => {
    const { cluster, files } = world;
    await files.writeFile("/small/taken", "");
    await world.run("local", "stop", "worker", "2", "--dir", cluster.dir);
    const bytes = randomBytes(1000);
    const out = await files.createFile("/small/f", { isStaged: true });
    out.write(bytes);
    // After a refused publication, only the first worker has the bytes.
    const taken = out.publish({ path: "/small/taken", isOverwrite: false });
    await assert.rejects(taken, { status: "ALREADY_EXISTS" });
    await world.killWorker(1);
    await cluster.startProcess("worker", 2);
    await out.publish({ path: "/small/f" });
    assertStored("/small/f", bytes);
    assert.ok(bytes.equals(await files.readFile("/small/f")));
  });
});
