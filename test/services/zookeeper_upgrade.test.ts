/**
 * A cluster of the last release in ZooKeeper mode is upgraded as the runbook says, while Alluxio's
 * Java client and our own write. It has two masters, so no majority is left during a restart. Its
 * journal lies in the root's store.
 * @module
 */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, type TestContext, test } from "node:test";
import { JavaWriter, javaToolchain } from "../interop/java_client.ts";
import { longestGapMs } from "../process/gaps.ts";
import { LocalCluster } from "../process/local_cluster.ts";
import { OwnWriter } from "../process/own_writer.ts";
import { buildRelease, hasRelease, LAST_RELEASE } from "../process/released_build.ts";
import { ZooKeeperServers } from "./zookeeper_servers.ts";

const java = javaToolchain();
if (java.kind === "missing" && process.env["ROCKPOOL_REQUIRE_JAVA"] === "1")
  throw new Error(`These tests need a JDK and Maven: ${java.why}`);
const skip = java.kind === "missing" || !hasRelease(LAST_RELEASE);

describe(`an upgrade from ${LAST_RELEASE} with ZooKeeper`, { skip }, () => {
  const store = mkdtempSync(join(tmpdir(), "rockpool-zk-upgrade-"));
  let zookeeper: ZooKeeperServers;
  let cluster: LocalCluster;
  let found: Readonly<Record<string, string>>;
  let definitions: readonly string[];

  before(async () => {
    zookeeper = await ZooKeeperServers.start(1);
    found = {
      "alluxio.zookeeper.enabled": "true",
      "alluxio.zookeeper.address": zookeeper.connectString,
    };
    definitions = [
      ...Object.entries(found).map(([key, value]) => `${key}=${value}`),
      `alluxio.master.mount.table.root.ufs=${store}`,
      `alluxio.master.journal.folder=${join(store, "journal")}`,
    ];
    const cli = buildRelease(LAST_RELEASE);
    cluster = await LocalCluster.start({ masters: 2, workers: 1, definitions, cli });
  });
  after(async () => {
    await cluster?.stop();
    await zookeeper?.stop();
    rmSync(store, { recursive: true, force: true });
  });

  async function run(...words: readonly string[]): Promise<string> {
    const { exit, stdout, stderr } = await cluster.cli(...words);
    assert.equal(exit, 0, `${words.join(" ")}: ${stdout}${stderr}`);
    return stdout;
  }

  async function restartUnderJobs(t: TestContext, path: string): Promise<void> {
    assert.ok(java.kind === "ready");
    await run("fs", "mkdir", path);
    const writers = [
      new JavaWriter(java.classpath, path, "CACHE_THROUGH", found),
      await OwnWriter.start(cluster, path),
    ];
    const goOn = async () => {
      for (const { acknowledged, failures } of writers) {
        const count = acknowledged.length + 5;
        await cluster.until("it writes", () => acknowledged.length > count || failures.length > 0);
      }
    };
    await goOn();
    const fromMs = Date.now();
    try {
      const own = definitions.map((one) => `-D${one}`);
      await run("local", "restart", "masters", "--rolling", "--dir", cluster.dir, ...own);
      await goOn();
    } finally {
      await Promise.all(writers.map((writer) => writer.stop()));
    }
    const listed = new Set((await run("fs", "ls", path)).split(/[\s/]/));
    for (const { acknowledged, failures } of writers) {
      assert.deepEqual(failures, []);
      assert.deepEqual(
        acknowledged.filter(({ name }) => !listed.has(name)),
        [],
      );
      const gapMs = Math.round(longestGapMs(acknowledged, fromMs));
      t.diagnostic(`${acknowledged.length} files, longest gap ${gapMs} ms`);
    }
  }

  test("no client sees an error while the masters are upgraded", async (t) => {
    await restartUnderJobs(t, "/upgrade");
    for (const number of [1, 2])
      assert.equal(
        cluster
          .log("master", number)
          .match(/main starting .*/g)
          ?.at(-1)
          ?.includes(LAST_RELEASE),
        false,
      );
  });

  test("the journal is not in the namespace, and cannot be removed through it", async () => {
    assert.equal(await run("fs", "ls", "/journal"), "");
    const { stdout, stderr } = await cluster.cli("fs", "rm", "-R", "-U", "/journal");
    assert.match(`${stdout}${stderr}`, /holds the masters' journal/);
  });

  test("no client sees an error in a rolling restart of the upgraded cluster", async (t) => {
    await run("local", "stop", "worker", "1", "--dir", cluster.dir);
    await cluster.startProcess("worker", 1);
    await restartUnderJobs(t, "/restart");
    assert.doesNotMatch(await run("fsadmin", "doctor"), /Lost masters|cannot take over/);
  });
});
