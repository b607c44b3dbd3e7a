/**
 * Times to live with real processes: the leader is killed before they are over, and the next one
 * ends them, here, in the under store and on the worker.
 * @module
 */
import assert from "node:assert/strict";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { nodeDir } from "../../src/tools/local/cluster_files.ts";
import { LocalCluster } from "./local_cluster.ts";

const TTL_MS_MIN = 5000;
/**
 * The TTL is this many times the duration of a command. The test needs four commands and a kill
 * before the first file expires.
 */
const COMMANDS = 12;

describe("times to live", () => {
  let cluster: LocalCluster;
  before(async () => {
    cluster = await LocalCluster.start({
      masters: 3,
      workers: 1,
      definitions: ["alluxio.master.audit.logging.enabled=true"],
    });
  });
  after(async () => {
    await cluster?.stop();
  });

  async function run(...words: readonly string[]): Promise<string> {
    const { exit, stdout, stderr } = await cluster.cli(...words);
    assert.equal(exit, 0, `${words.join(" ")}: ${stdout}${stderr}`);
    return stdout;
  }
  const isGone = async (path: string) => (await cluster.cli("fs", "test", "-e", path)).exit !== 0;

  test("alluxio.user.file.create.ttl is for what a command makes, and not for what is made on the way", async () => {
    const ttl = [
      "-Dalluxio.user.file.create.ttl=1h",
      "-Dalluxio.user.file.create.ttl.action=DELETE",
    ];
    await run("fs", ...ttl, "mkdir", "/way");
    assert.match(await run("fs", "stat", "/way"), / ttl=3600000, .*ttlAction=DELETE/);
    await run("fs", ...ttl, "touch", "/on/the/way");
    assert.match(await run("fs", "stat", "/on/the/way"), / ttl=3600000, .*ttlAction=DELETE/);
    assert.match(await run("fs", "stat", "/on/the"), / ttl=-1, /);
  });

  test("kill -9 of the leader before they are over: the next leader removes and frees", async () => {
    const local = join(cluster.dir, "local.txt");
    writeFileSync(local, "twelve bytes");
    const through = "-Dalluxio.user.file.writetype.default=CACHE_THROUGH";
    const create = (action: string, lifeMs: number, path: string) => {
      const ttl = [`ttl=${lifeMs}`, `ttl.action=${action}`].map(
        (one) => `-Dalluxio.user.file.create.${one}`,
      );
      return run("fs", ...ttl, through, "copyFromLocal", local, path);
    };
    const leader = await cluster.leader();
    const beganMs = performance.now();
    await create("FREE", -1, "/first");
    const ttlMs = Math.max(TTL_MS_MIN, Math.ceil((performance.now() - beganMs) * COMMANDS));
    await create("DELETE", ttlMs, "/removed");
    await create("FREE", ttlMs, "/freed");
    await create("DELETE", 100 * ttlMs, "/kept");
    assert.match(await run("fs", "ls", "/freed"), / 100% \/freed/);
    assert.equal(await isGone("/removed"), false);
    cluster.kill("master", leader, "SIGKILL");
    await cluster.until("it is removed", () => isGone("/removed"));
    await cluster.until("the worker dropped its copy", async () =>
      / 0% \/freed/.test(await run("fs", "ls", "/freed")),
    );
    assert.equal(await run("fs", "cat", "/freed"), "twelve bytes");
    assert.match(await run("fs", "ls", "/kept"), / 100% \/kept/);
    const isStored = (name: string) => existsSync(join(cluster.dir, "underFSStorage", name));
    assert.deepEqual(["removed", "freed", "kept"].map(isStored), [false, true, true]);
    // It was the leader that did it: nobody else's log has it.
    const audit = join(
      nodeDir(cluster.dir, cluster.node("master", await cluster.leader())),
      "logs/master_audit.log",
    );
    await cluster.until("both are in the audit log", () => {
      const text = existsSync(audit) ? readFileSync(audit, "utf8") : "";
      return ["delete\tsrc=/removed", "free\tsrc=/freed"].every((each) =>
        text.includes(`\tip=null\tcmd=${each}\t`),
      );
    });
  });
});
