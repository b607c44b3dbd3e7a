/**
 * The budget of a call, with 16 callers: CPU, thread wake-ups, heap and system calls of each server.
 * src/master/namespace/call_budget.test.ts has the counts that do not depend on timing. System
 * calls are counted in a pass of their own, with `strace`.
 *
 * `node scripts/bench.mjs calls [--size=1] [--build=FOLDER]`
 * @module
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import {
  cpuMs,
  figure,
  inParallel,
  numberFlag,
  printTable,
  saveResults,
  textFlag,
} from "./harness.ts";
import { writeSmallFiles } from "./hot_paths/small_files.ts";
import { BUCKET, startRockpool, withCleanUp } from "./hot_paths/systems.ts";

const CALLERS = 16;
const scratch = mkdtempSync(join(tmpdir(), "rockpool-calls-"));
process.env["ALLOCATIONS_DIR"] = scratch;
process.env["NODE_OPTIONS"] = `--import=${resolve("bench/calls/count_allocations.mjs")}`;

/** Begins to count in a process. @returns ends that */
type Meter = (pid: number) => Promise<() => Promise<number>>;

const increaseOf =
  (read: (pid: number) => number): Meter =>
  async (pid) => {
    const before = read(pid);
    return async () => read(pid) - before;
  };

function wakeUps(pid: number): number {
  return readdirSync(`/proc/${pid}/task`)
    .map((thread) => readFileSync(`/proc/${pid}/task/${thread}/status`, "utf8"))
    .reduce((sum, text) => sum + Number(/^voluntary_ctxt_switches:\s*(\d+)/m.exec(text)?.[1]), 0);
}

const heapKilobytes: Meter = async (pid) => {
  const path = join(scratch, String(pid));
  const take = async () => {
    rmSync(path, { force: true });
    process.kill(pid, "SIGUSR2");
    while (!existsSync(path)) await delay(5);
    return Number(readFileSync(path, "utf8")) / 1000;
  };
  await take();
  return take;
};

const systemCalls: Meter = async (pid) => {
  const path = join(scratch, `${pid}.strace`);
  const strace = spawn("strace", ["-fc", "-U", "calls", "-o", path, "-p", String(pid)]);
  await once(strace, "spawn");
  await once(strace.stderr, "data");
  return async () => {
    if (strace.kill("SIGINT")) await once(strace, "exit");
    return Number(/(\d+) +total/.exec(readFileSync(path, "utf8"))?.[1] ?? 0);
  };
};

await withCleanUp(async (defer) => {
  defer(() => rmSync(scratch, { recursive: true }));
  const build = {
    name: "",
    folder: resolve(textFlag("build", ".")),
    node: process.execPath,
    definitions: [],
  };
  const system = await startRockpool(build, defer);
  const { cluster, files } = system;
  const leader = await cluster.leader();
  const pids = [
    cluster.pid("master", leader),
    cluster.pid("master", (leader % 3) + 1),
    cluster.pid("worker", 1),
  ];
  const write = await system.open.client();
  let created = 0;
  const create = () => files.writeFile(`/${BUCKET}/${created++}`, "", { writeType: "MUST_CACHE" });
  const status = (at: number) => files.getStatus(`/${BUCKET}/${at % created}`);
  const loads = [
    ["empty file", 3000, (count: number) => inParallel(count, CALLERS, create)],
    ["status", 12_000, (count: number) => inParallel(count, CALLERS, status)],
    [
      "4 KiB file, persisted",
      800,
      (count: number) => writeSmallFiles(system, write, count, CALLERS),
    ],
  ] as const;

  const rows: string[][] = [];
  for (const [name, size, run] of loads) {
    const count = Math.ceil(size * numberFlag("size", 1));
    const measure = async (calls: number, ...meters: Meter[]) => {
      const begun = await Promise.all(meters.map((meter) => Promise.all(pids.map(meter))));
      await run(calls);
      const totals = await Promise.all(begun.map((ends) => Promise.all(ends.map((end) => end()))));
      return totals.map((each) => each.map((total) => figure(total / calls)).join(" / "));
    };
    await run(2 * count);
    const cpuUs = increaseOf((pid) => 1000 * cpuMs(pid));
    const cells = await measure(count, cpuUs, increaseOf(wakeUps), heapKilobytes);
    rows.push([name, ...cells, ...(await measure(Math.ceil(count / 8), systemCalls))]);
  }
  const head = [
    "leader / standby / worker",
    "CPU, µs",
    "thread wake-ups",
    "heap, kB",
    "system calls",
  ];
  printTable(head, rows);
  saveResults("calls", { head, rows });
});
