/**
 * Masters that ZooKeeper elects, on hosts of their own, with no setting about security. This
 * machine is a further host, which has ZooKeeper and Alluxio's client, and no key.
 * @module
 */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { HadoopShell, javaToolchain } from "../interop/java_client.ts";
import { ZooKeeperServers } from "../services/zookeeper_servers.ts";
import { Hosts, skipReason } from "./hosts.ts";

const NAMES = ["m1", "m2", "w1"];
const THIS_MACHINE = 254;

describe("a cluster with ZooKeeper on several hosts", { skip: skipReason() }, () => {
  let hosts: Hosts;
  let zookeeper: ZooKeeperServers;
  let shell: HadoopShell;
  let found: Readonly<Record<string, string>>;

  async function run(host: string, ...words: readonly string[]): Promise<string> {
    const { exit, stdout, stderr } = await hosts.alluxio(host, ...words);
    assert.equal(exit, 0, `${words.join(" ")}: ${stdout}${stderr}`);
    return stdout;
  }

  function writeSites(...more: readonly string[]): void {
    for (const [at, name] of NAMES.entries()) {
      const lines = [
        ...Object.entries(found).map(([key, value]) => `${key}=${value}`),
        `alluxio.${name === "w1" ? "worker" : "master"}.hostname=${hosts.addressOf(at + 1)}`,
        `alluxio.master.journal.folder=${hosts.root}/journal`,
        `alluxio.master.mount.table.root.ufs=${hosts.ufs}`,
        `alluxio.worker.tieredstore.level0.dirs.path=${hosts.installation}/cache`,
        "alluxio.worker.ramdisk.size=256MB",
        ...more,
      ];
      writeFileSync(hosts.path(name, "conf/alluxio-site.properties"), lines.join("\n"));
    }
  }

  before(async () => {
    const java = javaToolchain();
    assert.ok(java.kind === "ready", "This test needs a JDK and Maven");
    hosts = await Hosts.start(NAMES);
    zookeeper = await ZooKeeperServers.start(1, "0.0.0.0");
    const address = zookeeper.connectString.replace("127.0.0.1", hosts.addressOf(THIS_MACHINE));
    found = { "alluxio.zookeeper.enabled": "true", "alluxio.zookeeper.address": address };
    shell = new HadoopShell(java.classpath);
    for (const name of NAMES) hosts.install(name);
    writeSites();
    writeFileSync(hosts.path("m1", "conf/masters"), "m1\nm2\n");
    writeFileSync(hosts.path("m1", "conf/workers"), "w1\n");
  });
  after(async () => {
    await shell?.close();
    hosts?.stop();
    await zookeeper?.stop();
  });

  test("S1-25 S1-26 it is formatted and started, and its hosts use it", async () => {
    await run("m1", "init", "format", "-y");
    await run("m1", "process", "start", "all");
    assert.match(await run("w1", "exec", "basicIOTest"), /Passed the test!/);
  });

  test("S1-28 the client of another host needs the one line that its refusal prints", async () => {
    await shell.configure({ ...found, "alluxio.user.rpc.retry.max.duration": "1s" });
    const refused = await shell.fs("-ls", "alluxio:///");
    assert.notEqual(refused.exit, 0);
    const line = `rockpool.security.trusted.hosts=${hosts.addressOf(THIS_MACHINE)}`;
    assert.ok(refused.stderr.includes(line), refused.stderr);
    writeSites(line);
    await run("m1", "process", "restart", "all");
    await shell.configure(found);
    const local = join(hosts.root, "bytes");
    writeFileSync(local, "some bytes");
    const put = await shell.fs("-put", local, "alluxio:///bytes");
    assert.equal(put.exit, 0, put.stderr);
    assert.equal(await run("m2", "fs", "cat", "/bytes"), "some bytes");
  });

  test("a rotation needs no restart, and shuts out the holder of the old key", async () => {
    const keyOf = (name: string) => hosts.path(name, "conf/security/secrets.key");
    const old = readFileSync(keyOf("w1"), "utf8");
    await run("m1", "security", "key", "--rotate");
    assert.equal(await run("w1", "fs", "cat", "/bytes"), "some bytes");
    writeFileSync(keyOf("w1"), old);
    const { stdout, stderr } = await hosts.alluxio("w1", "fs", "ls", "/");
    assert.match(stdout + stderr, /cluster key/);
    await run("m1", "security", "key");
    assert.equal(readFileSync(keyOf("w1"), "utf8"), readFileSync(keyOf("m1"), "utf8"));
  });

  test("S1-3 it follows to the next leader", async () => {
    const said = await run("m1", "fs", "masterInfo");
    const leader = said.includes(`leader master: ${hosts.addressOf(1)}`) ? "m1" : "m2";
    await run(leader, "process", "stop", "master");
    assert.equal((await shell.fs("-cat", "alluxio:///bytes")).stdout.toString(), "some bytes");
  });
});
