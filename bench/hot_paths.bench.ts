/**
 * Compares this build with a warm Alluxio 2.9.4, with the last release, with its own core in
 * TypeScript, and with itself on another Node. All run at once and take turns.
 * Needs JDK 17, Maven and FUSE.
 *
 * `node scripts/bench.mjs hot_paths [--node=PATH] [--warm-up=360] [--rounds=5] [--size=1]
 * [--beside=alluxio,release,js,threads] [--only=metadata,io,client,s3,mount] [--releases=46ce0a8]
 * [--result=hot_paths]`. The warm-up is Alluxio's, in
 * seconds; each other system gets an eighth of it. `size` scales the work of a round.
 * `--only=s3-1` selects the rows with one writer.
 * @module
 */
import { execFileSync } from "node:child_process";
import { resolve } from "node:path";
import { buildRelease } from "../test/process/released_build.ts";
import { figure, numberFlag, percentile, printTable, saveResults, textFlag } from "./harness.ts";
import { type Figures, startJavaLoad } from "./hot_paths/java_load.ts";
import { writeSmallFiles } from "./hot_paths/small_files.ts";
import {
  type Build,
  type Defer,
  type Rockpool,
  type System,
  startAlluxio,
  startRockpool,
  withCleanUp,
} from "./hot_paths/systems.ts";

const RELEASES = textFlag("releases", "46ce0a8").split(",");
const OURS = "this build";
const ROUNDS = numberFlag("rounds", 5);
const WARM_UP_MS = 1000 * numberFlag("warm-up", 360);
const beside = textFlag("beside", "alluxio,release,js").split(",");
const parts = textFlag("only", "metadata,io,client,s3,mount").split(",");
const sized = (amount: number) => Math.ceil(amount * numberFlag("size", 1));

const METADATA = {
  create: "create",
  rename: "rename",
  delete: "delete",
  getStatus: "status",
  list100: "list of 100",
};
const IO = { read: "read, 4 streams", write: "write, 4 streams", pread4k: "read of 4 KiB" };
const SMALL_FILES = [
  { way: "client", concurrency: 16, folders: 1, count: 1200, label: "client, 16 at once" },
  { way: "client", concurrency: 1, folders: 1, count: 200, label: "client, alone" },
  { way: "s3", concurrency: 16, folders: 1, count: 800, label: "S3, 16 at once" },
  { way: "s3", concurrency: 1, folders: 1, count: 150, label: "S3, alone" },
  { way: "mount", concurrency: 16, folders: 16, count: 500, label: "mount, 16 directories" },
  { way: "mount", concurrency: 16, folders: 1, count: 300, label: "mount, one directory" },
] as const;

type Rounds = { readonly speed: number[]; readonly cpu: number[] };
/** By row and system. */
const results: Record<string, Record<string, Rounds>> = {};
/** CPU in each pass of the warm-up, which shows whether that was long enough. */
const warmUps: Record<string, number[]> = {};

const log = (text: string) => console.error(`${Math.round(process.uptime())} s: ${text}`);

function builds(): Build[] {
  const ours = { name: OURS, folder: resolve("."), node: process.execPath, definitions: [] };
  const all: Build[] = [ours];
  if (beside.includes("release"))
    for (const name of RELEASES)
      all.push({ ...ours, name, folder: resolve(buildRelease(name), "../..") });
  if (beside.includes("js"))
    all.push({ ...ours, name: "`js` core", definitions: ["rockpool.core=js"] });
  if (beside.includes("threads"))
    all.push({ ...ours, name: "2 data threads", definitions: ["rockpool.data.threads=2"] });
  const node = textFlag("node", "");
  if (node !== "") {
    const version = execFileSync(node, ["-p", "process.versions.node"], { encoding: "utf8" });
    all.push({ ...ours, name: `Node ${Number.parseInt(version, 10)}`, node });
  }
  return all;
}

/** @param labels the rows for figures of the load */
async function byTurns<S extends System>(
  systems: readonly S[],
  labels: Readonly<Record<string, string>>,
  load: (system: S) => Promise<Figures>,
): Promise<void> {
  log(Object.values(labels).join("; "));
  for (let round = 0; round < ROUNDS; round++)
    for (const system of round % 2 === 0 ? systems : systems.toReversed()) {
      const figures = await load(system);
      for (const [key, label] of Object.entries(labels)) {
        results[label] ??= {};
        const rounds = results[label][system.name] ?? { speed: [], cpu: [] };
        results[label][system.name] = rounds;
        rounds.speed.push(Math.round(figures[key] ?? Number.NaN));
        const cpu = figures[`${key}.serverCpu`];
        if (cpu !== undefined) rounds.cpu.push(Math.round(cpu));
      }
    }
}

async function compareWithJava(rockpools: readonly System[], defer: Defer): Promise<void> {
  const alluxio = beside.includes("alluxio") ? [await startAlluxio(defer)] : [];
  const systems = [...alluxio, ...rockpools];
  const java = startJavaLoad();
  defer(java.stop);
  const warmUp = async (
    key: string,
    timeMs: number,
    load: (system: System) => Promise<Figures>,
  ) => {
    for (const system of systems) {
      const costs: number[] = [];
      const endMs = performance.now() + timeMs / (alluxio.includes(system) ? 1 : 8);
      while (performance.now() < endMs) costs.push((await load(system))[`${key}.serverCpu`] ?? 0);
      warmUps[`${system.name}, ${key}`] = costs;
      log(`CPU of a ${key} while ${system.name} warmed up: ${costs.join(" ")}`);
    }
  };
  if (parts.includes("metadata")) {
    const load = (system: System) => java.run(system, "metadata", 16, sized(100));
    await warmUp("create", WARM_UP_MS, load);
    await byTurns(systems, METADATA, load);
  }
  if (parts.includes("io")) {
    const load = (system: System) => java.run(system, "io", sized(96), 4, 1);
    await warmUp("read", WARM_UP_MS / 4, load);
    await byTurns(systems, IO, load);
  }
}

async function compareSmallFiles(rockpools: readonly Rockpool[]): Promise<void> {
  for (const [at, { way, concurrency, folders, count, label }] of SMALL_FILES.entries()) {
    if (!parts.includes(way) && !parts.includes(`${way}-${concurrency}`)) continue;
    const writers = [];
    for (const system of rockpools) {
      if (at > 0 && system.name !== OURS && !RELEASES.includes(system.name)) continue;
      const write = await system.open[way]();
      await writeSmallFiles(system, write, sized(4 * count), concurrency, folders);
      writers.push({ write, ...system });
    }
    const labels = {
      files: `4 KiB files, ${label}`,
      ...(at === 0 && { persisted: "the same, until persisted" }),
    };
    await byTurns(writers, labels, (one) =>
      writeSmallFiles(one, one.write, sized(count), concurrency, folders),
    );
  }
}

function printResults(title: string, kind: keyof Rounds): void {
  const others = [...new Set(Object.values(results).flatMap(Object.keys))].filter(
    (name) => name !== OURS,
  );
  const measured = Object.entries(results).filter(([, bySystem]) => bySystem[OURS]?.[kind].length);
  const rows = measured.map(([label, bySystem]) => {
    const median = (name: string) => percentile(bySystem[name]?.[kind] ?? [], 0.5);
    const cell = (name: string) =>
      name in bySystem
        ? `${figure(median(name))} (${(median(OURS) / median(name)).toFixed(2)})`
        : "–";
    return [label, median(OURS), ...others.map(cell)];
  });
  printTable([title, OURS, ...others], rows);
}

try {
  await withCleanUp(async (defer) => {
    const rockpools: Rockpool[] = [];
    for (const build of builds()) rockpools.push(await startRockpool(build, defer));
    if (parts.includes("metadata") || parts.includes("io"))
      await withCleanUp((deferJava) => compareWithJava(rockpools, deferJava));
    await compareSmallFiles(rockpools);
  });
} finally {
  printResults("operations or MB a second", "speed");
  printResults("CPU of masters and worker, µs for an operation or MB", "cpu");
  saveResults(textFlag("result", "hot_paths"), { warmUps, results });
}
