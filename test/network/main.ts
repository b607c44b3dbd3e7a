/**
 * `npm run chaos -- --network [--short] [--shared] [--fault a,b] [--seed S]`: real network faults
 * under the chaos workload. Each fault has its own history, which is checked together with a
 * read-back of all files. `--shared` has ZooKeeper elect. `--short` is for CI: three faults, and no
 * limit on the time that a client waits.
 * @module
 */
import { spawnSync } from "node:child_process";
import { randomInt } from "node:crypto";
import { appendFileSync, mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { messageOf } from "../../src/base/common/errors.ts";
import { FileSystem } from "../../src/client/file_system.ts";
import { keepEvidence } from "../chaos/evidence.ts";
import { nowNs } from "../chaos/history.ts";
import { Clients, checkFiles, checkLinearizability, readBack } from "../chaos/run.ts";
import { ROOT } from "../chaos/workload.ts";
import { fetchJars } from "../interop/java_client.ts";
import { FAULTS, type Fault } from "./faults.ts";
import { Network } from "./network.ts";
import { addHosts, type Hosts, NetworkCluster, SESSION_MS } from "./network_cluster.ts";

const { values: given } = parseArgs({
  options: {
    network: { type: "boolean" },
    isolated: { type: "boolean", default: false },
    short: { type: "boolean", default: false },
    shared: { type: "boolean", default: false },
    fault: { type: "string" },
    seed: { type: "string", default: String(randomInt(1, 2 ** 31)) },
    checker: { type: "string" },
  },
});

/** The defaults of `election.timeout.min` and `.max`. */
const ELECTION = { minMs: 800, maxMs: 5000 };
/** Two seconds are for the new leader's start, and for clients and workers to find it. */
const WAIT_MAX_MS = (given.shared ? SESSION_MS : ELECTION.maxMs) + 2000;
/** How long the workload goes on before a fault is healed, while a deposed leader is still about. */
const HOLD_MS = 1500;

const beside = (path: string) => fileURLToPath(new URL(path, import.meta.url));

type Run = {
  readonly network: Network;
  readonly hosts: Hosts;
  readonly cluster: NetworkCluster;
  readonly files: FileSystem;
  readonly say: (line: string) => void;
};

/** Causes a fault and heals it. @returns the violations */
async function inject(fault: Fault, { network, hosts, cluster, files, say }: Run) {
  const directory = `/${fault.name}`;
  await files.writeFile(`${directory}/before`, "written");
  const leader = hosts.masters[cluster.masterAddresses.indexOf(files.leaderAddress() ?? "")];
  if (leader === undefined) throw new Error(`${files.leaderAddress()} is none of the masters`);
  const timeoutMs = given.shared ? SESSION_MS : ELECTION.minMs;
  const droppedBefore = network.droppedPackets();
  const waitedMs = await fault.run({ network, hosts, leader, files, directory, timeoutMs });
  await delay(HOLD_MS);
  network.heal();
  const dropped = network.droppedPackets() - droppedBefore;
  const recovery = waitedMs === null ? "" : `, served again after ${Math.round(waitedMs)} ms`;
  say(`${fault.name}: ${dropped} packets dropped${recovery}`);
  return [
    ...(dropped > 0 ? [] : ["the fault has hit no packet"]),
    ...(given.short || (waitedMs ?? 0) <= WAIT_MAX_MS ? [] : [`waited over ${WAIT_MAX_MS} ms`]),
  ];
}

/** Records and checks one history around a fault. @returns the violations */
async function check(fault: Fault, run: Run): Promise<string[]> {
  const { cluster, files, say } = run;
  const folder = join(cluster.dir, "chaos", fault.name);
  mkdirSync(folder);
  const beganNs = nowNs();
  const workload = {
    seed: `${given.seed}/${fault.name}`,
    clientScript: beside("client_process.js"),
  };
  const clients = new Clients(cluster, workload, beganNs, folder);
  const wrong: string[] = [];
  try {
    await clients.progress();
    wrong.push(...(await inject(fault, run)));
    await cluster.untilHealthy();
    await clients.progress();
    await clients.finish();
  } finally {
    clients.kill();
  }
  const recorded = await readBack(cluster, clients, beganNs, folder);
  say(`read back: ${recorded.finalReads.files.length} files`);
  wrong.push(...checkFiles(recorded));
  wrong.push(
    ...(await checkLinearizability(recorded, folder, { checker: given.checker ?? null, say })),
  );
  // The next history begins with nothing.
  if (wrong.length === 0) await files.rename(ROOT, `/${fault.name}/checked`);
  return wrong;
}

async function runIsolated(faults: readonly Fault[]): Promise<number> {
  const network = new Network();
  const hosts = await addHosts(network);
  const cluster = new NetworkCluster(hosts);
  mkdirSync(join(cluster.dir, "chaos"));
  const say = (line: string) => {
    console.log(line);
    appendFileSync(join(cluster.dir, "chaos/run.txt"), `${line}\n`);
  };
  say(`network: seed ${given.seed}, ${given.shared ? "ZooKeeper" : "embedded journal"}`);
  const files = await FileSystem.connect({
    masters: cluster.masterAddresses,
    writeType: "MUST_CACHE",
  });
  let wrong: string[] = [];
  try {
    await cluster.start(beside("package/dist/main.js"), given.shared);
    for (const fault of faults)
      if (wrong.length === 0) wrong = await check(fault, { network, hosts, cluster, files, say });
  } catch (error) {
    wrong = [`The run failed: ${messageOf(error)}`];
  }
  await files.close();
  await cluster.stop();
  network.close();
  for (const line of wrong) say(`VIOLATION: ${line}`);
  say(wrong.length > 0 ? keepEvidence(cluster.dir) : "network: no violations");
  if (wrong.length > 0) return 1;
  rmSync(cluster.dir, { recursive: true });
  return 0;
}

/** Runs this program again in an empty network namespace. */
function isolate(): number {
  const trial = "ip link add name trial type veth && nft add table ip trial";
  if (spawnSync("unshare", ["--net", "sh", "-c", trial]).status !== 0) {
    console.log("\n!!! SKIPPED: network faults need root, unshare, ip and nft !!!\n");
    return process.env["ROCKPOOL_REQUIRE_HOSTS"] === "1" ? 1 : 0;
  }
  // Nothing can be downloaded in there.
  if (given.shared) fetchJars("test/services/java/zookeeper.pom.xml", "zookeeper");
  const command = [process.execPath, ...process.execArgv, ...process.argv.slice(1), "--isolated"];
  return spawnSync("unshare", ["--net", ...command], { stdio: "inherit" }).status ?? 1;
}

const names = given.fault?.split(",");
const chosen = FAULTS.filter(
  ({ name, isInShortRun }) => names?.includes(name) ?? (isInShortRun || !given.short),
);
if (names !== undefined && chosen.length < names.length) {
  console.error(`--fault takes some of ${FAULTS.map(({ name }) => name).join(",")}`);
  process.exit(2);
}
process.exit(given.isolated ? await runIsolated(chosen) : isolate());
