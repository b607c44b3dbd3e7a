/**
 * The cost of a file as a dataset grows: a listing and a shuffled epoch through a mount, first cold,
 * then cached and by a new mount. The sync interval is a minute.
 * Files have 1 KiB, and their bytes are checked.
 *
 * `--files=N` (10,000) in `--directories=N` (10). `--reads=N` limits the epochs to a sample,
 * and `--rereads=N` the cached one. A million files take an hour on two cores. Needs root and FUSE.
 * @module
 */
import assert from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import type { LocalCluster } from "../test/process/local_cluster.ts";
import { startRockpool, withCleanUp } from "./cold/systems.ts";
import { GeneratedBucket } from "./dataset/generated_bucket.ts";
import { SYNCED } from "./dataset/routes.ts";
import { cpuMs, numberFlag, saveResults } from "./harness.ts";

const files = numberFlag("files", 10_000);
const directories = numberFlag("directories", 10);
const reads = numberFlag("reads", files);
const rereads = Math.min(reads, numberFlag("rereads", reads));
const MOUNTS = [
  { state: "cold", count: reads },
  { state: "cached", count: rereads },
];
const rows: object[] = [];

const sum = (values: readonly number[]) => values.reduce((total, value) => total + value, 0);
const peakMb = (pid: number) =>
  Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]) >> 10;

/** The mount's process and its supervisor. */
function pidsOfMount(logs: string): number[] {
  return String(execFileSync("pgrep", ["-f", logs]))
    .trim()
    .split("\n")
    .map(Number);
}

/** All calls, heartbeats included. */
async function leaderCalls(cluster: LocalCluster): Promise<number> {
  const { webPort } = cluster.node("master", await cluster.leader());
  const metrics = await (await fetch(`http://localhost:${webPort}/metrics/prometheus/`)).text();
  return sum(Array.from(metrics.matchAll(/^Rockpool_Calls\{.* (\d+)$/gm), ([, n]) => Number(n)));
}

function cpuOf(cluster: LocalCluster, mount: readonly number[]): Record<Cpu, number> {
  const parts = {
    mastersMs: sum([1, 2, 3].map((number) => cpuMs(cluster.pid("master", number)))),
    workerMs: cpuMs(cluster.pid("worker", 1)),
    mountMs: sum(mount.map(cpuMs)),
  };
  return { cpuMs: sum(Object.values(parts)), ...parts };
}

async function measure(step: string, costs: () => Promise<Costs>, count: number, args: unknown[]) {
  const before = await costs();
  const script = ["bench/dataset/shuffled.py", ...args.map(String)];
  assert.equal(Number((await promisify(execFile)("python3", script)).stdout), count);
  const after = await costs();
  const each = (name: keyof Costs, scale = 1) =>
    Number(((scale * (after[name] - before[name])) / count).toPrecision(3));
  rows.push({
    step,
    filesPerSecond: Math.round(1000 / each("nowMs")),
    cpuMsPerFile: each("cpuMs"),
    cpuMsOf: { masters: each("mastersMs"), worker: each("workerMs"), mount: each("mountMs") },
    callsPer100: each("calls", 100),
    requestsPer100: each("requests", 100),
    mountPeakMb: after.mountPeakMb,
  });
  console.log(JSON.stringify(rows.at(-1)));
}

type Cpu = "cpuMs" | "mastersMs" | "workerMs" | "mountMs";
type Costs = Record<Cpu | "nowMs" | "calls" | "requests" | "mountPeakMb", number>;

await withCleanUp(async (folder, defer) => {
  const bucket = new GeneratedBucket(files, directories);
  const endpoint = await bucket.start();
  defer(() => bucket.stop());
  const cluster = await startRockpool({ endpoint, folder, defer }, [SYNCED], 2 ** 33);
  const point = join(folder, "files");
  mkdirSync(point);
  for (const [seed, { state, count }] of MOUNTS.entries()) {
    const logs = join(folder, `logs-${state}`);
    const settings = [
      `-Dalluxio.logs.dir=${logs}`,
      "-Dalluxio.user.file.metadata.sync.interval=1min",
    ];
    const { exit, stderr } = await cluster.cli("mount", ...settings, "/", point);
    assert.equal(exit, 0, stderr);
    try {
      const mount = pidsOfMount(logs);
      const costs = async () => ({
        calls: await leaderCalls(cluster),
        nowMs: performance.now(),
        ...cpuOf(cluster, mount),
        requests: bucket.requestCount,
        mountPeakMb: sum(mount.map(peakMb)),
      });
      await measure(`${state} listing`, costs, files, [point, "list"]);
      const epoch = [point, "read", files, directories, count, seed];
      await measure(`${state} epoch`, costs, count, epoch);
    } finally {
      await promisify(execFile)("umount", ["--lazy", point]);
    }
  }
});

saveResults(`dataset_${files}_in_${directories}`, { files, directories, reads, rereads, rows });
