/**
 * Real bytes on every path of the data plane. CI runs this on each version of Node, without data
 * threads, and with the fallbacks for Node's internals.
 * @module
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { readFile, writeFile } from "node:fs/promises";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { promisify } from "node:util";
import { PutObjectCommand } from "@aws-sdk/client-s3";
import { cpuQuota } from "../../src/base/world/cpu_quota.ts";
import { FakeS3 } from "../../src/ufs/s3/s3_fixture.ts";
import { useMount } from "./mounted_cluster.ts";
import { S3Proxy } from "./s3_proxy.ts";
import { reasonNotToMount } from "./this_host.ts";

const MiB = 1024 * 1024;
const CONTENT = randomBytes(20 * MiB + 5);
const METRICS = ["-Dalluxio.fuse.web.enabled=true", "-Dalluxio.fuse.web.bind.host=127.0.0.1"];
const hasThreads = Math.min(availableParallelism(), cpuQuota()) >= 4;

/** Scans a mapped file three times. Between scans, another descriptor maps one page of it. */
const MAPPER = `import mmap, sys
with open(sys.argv[1], "rb") as file, mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_COPY) as pages:
  for _ in range(3):
    pages[::4096]
    with open(sys.argv[1], "rb") as other: mmap.mmap(other.fileno(), 1, access=mmap.ACCESS_COPY)`;

const textAt = async (url: string) => (await fetch(url)).text();

describe("bytes pass", { skip: reasonNotToMount() }, () => {
  const store = new FakeS3();
  const options = ["-o", "recover,stream", "-Dalluxio.locality.node=elsewhere"];
  const mounted = useMount([...options, ...METRICS, "-Dalluxio.fuse.web.port=0"]);
  const { at } = mounted;
  const mountPort = () => [...mounted.log().matchAll(/metricsServed port=(\d+)/g)].at(-1)?.[1];
  let proxy: S3Proxy;

  before(async () => {
    const { cluster, files } = mounted;
    await store.start();
    const { endpoint, credentials } = store.options;
    const properties = {
      "alluxio.underfs.s3.endpoint": endpoint,
      "alluxio.underfs.s3.disable.dns.buckets": "true",
      "s3a.accessKeyId": credentials.accessKeyId,
      "s3a.secretKey": credentials.secretAccessKey,
    };
    await files.mount("/store", "s3://bucket/", {
      properties: new Map(Object.entries(properties)),
    });
    await files.createDirectory("/metrics");
    proxy = await S3Proxy.start(cluster, `rockpool.s3.anonymous.user=${cluster.user}`);
  });
  after(() => Promise.all([proxy?.stop(), store.stop()]));

  test("between the library, a worker and a bucket", async () => {
    const { files } = mounted;
    await files.writeFile("/store/file", CONTENT, { writeType: "THROUGH" });
    assert.ok(store.objects.get("file")?.bytes.equals(CONTENT));
    for (const state of ["cold", "cached"])
      assert.ok(CONTENT.equals(await files.readFile("/store/file")), state);
  });

  test("to the library as arrays whose slices are copies", async () => {
    await mounted.files.writeFile("/sliced", CONTENT);
    const kept: Uint8Array[] = [];
    const file = await mounted.files.openFile("/sliced");
    for await (const chunk of file.chunks({ reusesMemory: true })) kept.push(chunk.slice());
    assert.ok(CONTENT.equals(Buffer.concat(kept)));
    const whole = await file.readWhole();
    whole.slice().fill(0);
    assert.ok(CONTENT.equals(whole));
  });

  test("to the library as Buffers, which give their text", async () => {
    await mounted.files.writeFile("/text", "hello");
    const file = await mounted.files.openFile("/text");
    assert.deepEqual(await file.readWhole(), Buffer.from("hello"));
    for (const reusesMemory of [false, true]) {
      let text = "";
      for await (const chunk of file.chunks({ reusesMemory })) text += chunk;
      assert.equal(text, "hello");
    }
  });

  test("through a mount, also after its restart", async () => {
    const { cluster, files } = mounted;
    await promisify(execFile)("dd", ["if=/dev/urandom", `of=${at("/long")}`, "bs=1M", "count=20"]);
    const logs = `-Dalluxio.logs.dir=${join(cluster.dir, "mount-logs")}`;
    const { exit, stderr } = await cluster.cli("fuse", "restart", logs, at("/"));
    assert.equal(exit, 0, stderr);
    assert.ok((await readFile(at("/long"))).equals(await files.readFile("/long")));
  });

  test("through the gateway, also for a bucket that is called metrics", async () => {
    const url = `${proxy.endpoint}/metrics/prometheus`;
    const s3 = proxy.connect();
    await s3.send(new PutObjectCommand({ Bucket: "metrics", Key: "prometheus", Body: CONTENT }));
    s3.destroy();
    assert.ok(CONTENT.equals(Buffer.from(await (await fetch(url)).arrayBuffer())));
  });

  test("once to programs that share a mapped file, despite the option stream", async () => {
    await writeFile(at("/model"), Buffer.alloc(64 * MiB));
    await mounted.mountAgain(0);
    const io = `/proc/${await mounted.pid(0)}/io`;
    const written = () => Number(/wchar: (\d+)/.exec(readFileSync(io, "utf8"))?.[1]);
    const earlier = written();
    await promisify(execFile)("python3", ["-c", MAPPER, at("/model")]);
    assert.equal(Math.round((written() - earlier) / (64 * MiB)), 1);
  });

  test("and mounts and gateways serve the metrics of their threads", async () => {
    await mounted.cluster.until("the mount has a port", async () =>
      textAt(`http://127.0.0.1:${mountPort()}/`).then(Boolean, () => false),
    );
    for (const origin of [`http://127.0.0.1:${mountPort()}`, proxy.endpoint]) {
      const page = await textAt(`${origin}/metrics/prometheus/`);
      for (const name of ["ThreadBusySeconds", "BufferBytes", "ChecksumMismatches"])
        assert.match(page, new RegExp(`^# TYPE Rockpool_${name}`, "m"));
      assert.equal(page.includes('thread="data1"'), hasThreads);
    }
  });

  test("and a mount whose metrics port is taken still serves its files", async () => {
    await mounted.unmount(0);
    await mounted.mount(0, `-Dalluxio.fuse.web.port=${new URL(proxy.endpoint).port}`);
    await mounted.cluster.until("it warns", () => mounted.log().includes("metricsNotServed"));
    assert.ok(CONTENT.equals(await readFile(at("/sliced"))));
  });

  test("and each daemon says when it does without Node's internals", () => {
    const isOff = process.env["ROCKPOOL_NODE_INTERNALS"] === "false";
    for (const log of [mounted.cluster.log("worker", 1), mounted.log(), proxy.log])
      assert.equal(/nodeFallback feature=passSockets/.test(log), isOff);
  });
});
