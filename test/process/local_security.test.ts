/**
 * A local cluster keeps its security settings, and owns its proxies, mounts and keys.
 * @module
 */
import assert from "node:assert/strict";
import { existsSync, mkdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { clusterDefaultsOf } from "../../src/base/conf/dynamic_keys.ts";
import { EdgeKeys } from "../../src/base/conf/edge_keys.ts";
import { loadConfiguration } from "../../src/base/conf/load.ts";
import { isRunning } from "../../src/base/world/process_table.ts";
import { mountAt } from "../../src/front_ends/fuse/kernel/mount_point.ts";
import { askWeb } from "../../src/network/tls/ask_web.ts";
import { runningGateways } from "../../src/tools/local/gateways.ts";
import { askHealth } from "../../src/tools/processes/probe.ts";
import { LocalCluster } from "./local_cluster.ts";

const TLS = "-Dalluxio.network.tls.enabled";
const canMount = process.getuid?.() === 0 && existsSync("/dev/fuse");
let cluster: LocalCluster;

async function command(...words: readonly string[]): Promise<string> {
  const { exit, stdout, stderr } = await cluster.cli(...words);
  assert.equal(exit, 0, stdout + stderr);
  return stdout + stderr;
}

async function refusal(...words: readonly string[]): Promise<string> {
  const { exit, stdout, stderr } = await cluster.cli(...words);
  assert.notEqual(exit, 0, stdout);
  return stdout + stderr;
}

const local = (...words: readonly string[]) => command("local", ...words, "--dir", cluster.dir);

before(async () => {
  cluster = await LocalCluster.start({ masters: 1, workers: 1 });
});
after(() => cluster?.stop());

test("a change of sharing says what it does not reach", async () => {
  const store = join(cluster.dir, "store");
  mkdirSync(store, 0o700);
  await command("fs", "mount", "/lake", store);
  assert.match(await command("fs", "updateMount", "--shared", "/lake"), /chmod -R o\+rwx/);
  assert.doesNotMatch(await command("fs", "updateMount", "--shared", "/lake"), /warning/);
  await command("fs", "chmod", "-R", "o+rwx", "/lake");
  await command("fs", "ls", "-Dalluxio.security.login.username=ann", "/lake");
  assert.match(await command("fs", "updateMount", "/lake"), /no longer shared/);
});

test("a security setting is refused for processes that already run", async () => {
  assert.match(
    await refusal("local", "start", `${TLS}=true`, "--dir", cluster.dir),
    /would not take effect/,
  );
});

test("proxies and mounts use the cluster's folder and address, and end with it", async () => {
  const folder = join(cluster.dir, "mounted");
  const webPort = cluster.node("master", 1).webPort + 1;
  await command("process", "start", "proxy", `-Dalluxio.proxy.web.port=${webPort}`);
  if (canMount) await command("mount", "/", folder);
  const gateways = runningGateways(cluster.dir);
  const atOtherAddress = await askHealth({ webPort }, 5000, "127.0.0.2");
  assert.match(await local("stop"), /^proxy \(pid \d+\) stopped$/m);
  assert.equal(atOtherAddress, null);
  assert.ok(existsSync(join(cluster.dir, "logs", "proxy.out")));
  assert.deepEqual(
    gateways.map(({ identity }) => isRunning(identity)),
    canMount ? [false, false] : [false],
  );
  assert.equal(mountAt(folder), null);
});

test("TLS that was given at one start holds after a plain restart", async () => {
  await command("security", "init");
  assert.match(await local("start", `${TLS}=true`), /Saved for later starts/);
  await local("stop");
  await local("start");
  await command("fs", "ls", "/");
  assert.match(await refusal("fs", "ls", `${TLS}=false`, "/"), /encrypted connections only/);
});

test("`local secure` keeps out accounts of the host that have no login", async () => {
  await local("secure");
  const tls = join(cluster.dir, "guest");
  await command("login", "ann", "--export", tls);
  assert.match(await refusal("fs", "ls", `-Drockpool.security.dir=${tls}`, "/"), /no valid token/);
  for (const { webPort: port } of cluster.processes.nodes) {
    const path = "/api/v1/master/webui_logs";
    const answer = await askWeb({
      host: "localhost",
      port,
      path,
      tls,
      timeoutMs: 30_000,
      bytesMax: 1e6,
    });
    assert.equal(answer.status, 401);
  }
  for (const path of [
    "worker-1/cache/alluxioworker",
    "master-1/journal",
    "underFSStorage",
    "master-1/metastore",
    "guest/rockpool-login",
  ])
    assert.equal(statSync(join(cluster.dir, path)).mode & 0o077, 0, path);
  const home = join(cluster.dir, "master-1");
  const { configuration } = loadConfiguration({
    kind: "master",
    definitions: [],
    variables: {},
    home,
  });
  assert.equal(configuration.get(EdgeKeys.edgeAnonymousUser), null);
  assert.equal(clusterDefaultsOf(configuration).get("alluxio.user.short.circuit.enabled"), "false");
});
