/**
 * Hadoop's shell with the jar and settings of `client setup`: a bucket's own URIs, and silent hosts.
 * @module
 */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { FileSystem } from "../../src/client/file_system.ts";
import { fetchJars, HadoopShell, javaToolchain } from "../interop/java_client.ts";
import { LocalCluster } from "../process/local_cluster.ts";
import { canRunMinio, type Minio, mountOptionsFor, startMinio } from "../services/minio_server.ts";
import { ACCESS_KEY, SECRET_KEY } from "../services/s3_servers.ts";
import { canRun } from "./engine.ts";
import { jvmSetup, s3aSettings } from "./setup.ts";

const isReady = canRun("HADOOP", { javac: "-version", mvn: "-version" }) && canRunMinio();
/** With these, only Rockpool's failure detector ends the wait for a silent host. */
const NO_TIMEOUTS = [
  "user.network.rpc.keepalive.time",
  "user.network.streaming.keepalive.time",
  "user.streaming.data.read.timeout",
  "user.worker.list.refresh.interval",
  "network.connection.auth.timeout",
].map((name) => `-Dalluxio.${name}=1h`);

describe("Hadoop with Rockpool's jar", { skip: !isReady }, () => {
  let minio: Minio;
  let cluster: LocalCluster;
  let shell: HadoopShell;
  let settings: Record<string, string>;
  let source: string;

  async function fs(...words: readonly string[]): Promise<string> {
    const { exit, stdout, stderr } = await shell.fs(...words);
    if (exit !== 0) throw new Error(stderr);
    return stdout.toString().trim();
  }

  const put = (Key: string) => minio.client.putObject({ Bucket: "lake", Key, Body: Key });
  async function stored(Prefix: string) {
    const { Contents = [] } = await minio.client.listObjectsV2({ Bucket: "lake", Prefix });
    return Contents.flatMap(({ Key = "" }) => (Key.endsWith("/") ? [] : Key));
  }

  before(async () => {
    minio = await startMinio("lake");
    cluster = await LocalCluster.start({ masters: 3, workers: 2 });
    source = join(cluster.dir, "source");
    writeFileSync(source, "rows");
    for (const key of ["data/d/t=1:0 %41/a", "data/why", "data/why?", "data2/b", "archive/c"])
      await put(key);
    for (const words of [
      ["/cached", "s3://lake/data"],
      ["--readonly", "/old", "s3://lake/archive"],
    ])
      assert.equal(
        (await cluster.cli("fs", "mount", ...mountOptionsFor(minio.endpoint), ...words)).exit,
        0,
      );
    const { jar, options, hadoop } = await jvmSetup(cluster);
    const java = javaToolchain();
    assert.equal(java.kind, "ready");
    const classpath = `${jar}:${fetchJars("test/engines/hadoop/pom.xml", "hadoop-aws")}/*:${java.classpath}`;
    shell = new HadoopShell(classpath, [
      ...options,
      ...NO_TIMEOUTS,
      "-Dalluxio.user.short.circuit.enabled=false",
    ]);
    settings = { ...hadoop, ...s3aSettings(minio.endpoint, ACCESS_KEY, SECRET_KEY) };
    await shell.configure(settings);
  });

  after(async () => {
    await shell?.close();
    await cluster?.stop();
    await minio?.stop();
  });

  test("mounted locations keep their URIs, are cached, and written through", async () => {
    assert.match(
      await fs("-ls", "-C", "-R", "s3a://lake/"),
      /^s3a:\/\/lake\/data\/d\/t=1:0 %41\/a$/m,
    );
    await fs("-put", source, "s3a://lake/data/new");
    assert.deepEqual(await stored("data/new"), ["data/new"]);
    minio.requests.length = 0;
    assert.equal(await fs("-cat", "s3a://lake/data/new"), "rows");
    assert.equal(await fs("-cat", "alluxio://ebj@rockpool/cached/new"), "rows");
    assert.deepEqual(minio.requests, []);
  });

  test("the driver serves other locations, and renames across a mount's border", async () => {
    assert.equal(await fs("-cat", "s3a://lake/data2/b"), "data2/b");
    await fs("-mv", "s3a://lake/data2/b", "s3a://lake/data/b");
    await fs("-mv", "s3a://lake/data/new", "s3a://lake/out");
    const listed = await fs("-ls", "-C", "s3a://lake/data");
    assert.match(listed, /data\/b$/m);
    assert.doesNotMatch(listed, /new/);
    await assert.rejects(fs("-mv", "s3a://lake/archive/c", "s3a://lake/c"), /mounted read-only/);
  });

  test("a bucket of that name on another server is not served from the mount", async (t) => {
    t.after(() => shell.configure(settings));
    await shell.configure({ ...settings, "fs.s3a.endpoint": `${minio.endpoint}/other` });
    await assert.rejects(fs("-cat", "s3a://lake/data/why"), /This bucket is mounted from/);
  });

  test("deletes remove what they name, and a mount outlasts that of its directory", async () => {
    await fs("-rm", "s3a://lake/data/why?");
    assert.deepEqual(await stored("data/why"), ["data/why"]);
    await put("data/unseen");
    await fs("-rm", "-r", "s3a://lake/data");
    assert.deepEqual(await stored("data/"), []);
    assert.equal(await fs("-ls", "alluxio:///cached"), "");
  });

  test("calls get past a frozen worker and a frozen leader", { timeout: 120_000 }, async (t) => {
    const files = await FileSystem.connect({ masters: cluster.masters });
    t.after(() => files.close());
    const second = files.onWorkers([`localhost:${cluster.node("worker", 2).rpcPort}`]);
    await second.writeFile("/stored", Buffer.from("stored"), { writeType: "CACHE_THROUGH" });
    await second.writeFile("/only", Buffer.from("only"), { writeType: "MUST_CACHE" });
    cluster.kill("worker", 2, "SIGSTOP");
    assert.equal(await fs("-cat", "alluxio:///stored"), "stored");
    for (const name of "abcdef") await fs("-put", "-d", source, `alluxio:///${name}`);
    cluster.kill("worker", 2, "SIGCONT");
    assert.equal(await fs("-cat", "alluxio:///only"), "only");
    const leader = await cluster.leader();
    cluster.kill("master", leader, "SIGSTOP");
    t.after(() => cluster.kill("master", leader, "SIGCONT"));
    await fs("-mkdir", "alluxio:///later");
  });
});
