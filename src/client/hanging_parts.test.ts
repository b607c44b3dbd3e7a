import assert from "node:assert/strict";
import { finished } from "node:stream/promises";
import { test } from "node:test";
import { FakeCluster, until } from "../../test/fake_cluster.ts";
import { TcpProxy } from "../../test/fakes/proxy.ts";
import { READS_MAX } from "../base/common/limits.ts";
import { type ConnectOptions, FileSystem } from "./file_system.ts";

async function withCluster(
  timeouts: ConnectOptions["timeouts"],
  work: (cluster: FakeCluster, files: FileSystem) => Promise<void>,
): Promise<void> {
  const cluster = await FakeCluster.start({ masters: 1, workers: ["w1"] });
  const files = await FileSystem.connect({
    ...{ masters: cluster.masters, hostName: "here" },
    ...(timeouts === undefined ? {} : { timeouts }),
  });
  try {
    await work(cluster, files);
  } finally {
    await files.close();
    await cluster.stop();
  }
}

test("reads of one mount do not wait for those of another, whose store hangs", () =>
  withCluster(undefined, async (cluster, files) => {
    const [worker] = cluster.workers;
    assert.ok(worker !== undefined);
    cluster.mountIdOf = (path) => (path.startsWith("/hangs") ? 2n : 1n);
    for (const path of ["/hangs", "/works"]) cluster.addUfsFile(path, Buffer.from(path), 1024);
    let goOn = () => {};
    worker.readsAfter = new Promise((resolve) => {
      goOn = resolve;
    });
    const all = Array.from({ length: READS_MAX + 1 }, () => files.readFile("/hangs"));
    await until(() => worker.reads.length === READS_MAX);
    const other = files.readFile("/works");
    await until(() => worker.reads.length === READS_MAX + 1);
    goOn();
    assert.equal(String(Buffer.from(await other)), "/works");
    await Promise.all(all);
  }));

test("a small file is sent again when its worker hangs during the commit", () =>
  withCluster({ streamStallMs: 300 }, async (cluster, files) => {
    const [worker] = cluster.workers;
    assert.ok(worker !== undefined);
    const proxy = await TcpProxy.start(worker.port);
    worker.port = proxy.port;
    let commitCount = 0;
    cluster.atPoint = async (method, point) => {
      if (method !== "WriteBlock" || point !== "came") return;
      commitCount += 1;
      if (commitCount === 1) proxy.freeze();
    };
    try {
      await finished((await files.createFile("/f", { writeType: "MUST_CACHE" })).end("text"));
      assert.equal(commitCount, 2);
      assert.equal(cluster.files.get("/f")?.isCompleted, true);
    } finally {
      proxy.stop();
    }
  }));
