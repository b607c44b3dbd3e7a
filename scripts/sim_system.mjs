/**
 * Simulates whole clusters and checks them against docs/semantics.md.
 *
 *   node scripts/sim_system.mjs [--seeds 210] [--from 1] [--jobs 2]
 *   node scripts/sim_system.mjs --seed 42 [--trace] [--shrink]    several: --seed 7,42
 *   node scripts/sim_system.mjs --planted all|NAME,NAME           reverts fixes, one at a time
 *   node scripts/sim_system.mjs --planted blind                   scores the seeds on unaimed bugs
 *
 *   --record NAME          keeps bundle and results in dist/sim/records, and resumes from them
 *   --without NAME,NAME    withdraws exceptions of the model (test/sim/system/contract/exceptions.ts)
 *   --plot NAME            plays only one kind of round (test/sim/system/plots.ts), or one workload
 *   --plant NAME           runs the seeds with one fix reverted
 *   --coverage             reports the line coverage of the code that changes namespace or store
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, resolve } from "node:path";
import { createInterface } from "node:readline";
import { parseArgs } from "node:util";
import { build } from "esbuild";
import { nodeTarget } from "../build.mjs";
import { plant } from "./plant.mjs";
import { BLIND_BUGS } from "./planted_blind_bugs.mjs";
import { PLANTED_BUGS } from "./planted_system_bugs.mjs";
import { reportCoverage } from "./sim_coverage.mjs";
import { reportMarks } from "./sim_marks.mjs";
import { openRecord } from "./sim_record.mjs";
import "./help.mjs";

const SOURCES = resolve("src");
const SUBSTITUTES = resolve("test/sim/system/substitutes");

/** So many seeds must reach every mark. */
const DEFAULT_SEEDS = 210;
/** In shorter runs the optimizing compiler costs more than it saves. */
const OPTIMIZED_SEEDS_MIN = 40;
const LONG_RUN_SEEDS_MIN = 500;
const SMALL_HEAP = ["--min-semi-space-size=32", "--max-semi-space-size=32"];
/** Most seeds end between two collections, so their objects are never copied. */
const LARGE_HEAP = [
  "--min-semi-space-size=128",
  "--max-semi-space-size=128",
  "--initial-old-space-size=1024",
];
/** Keeps freed buffers mapped, since every seed allocates them again. */
const GLIBC_TUNABLES = ["hugetlb=1", `mmap_threshold=${2 ** 25}`, `trim_threshold=${2 ** 30}`]
  .map((setting) => `glibc.malloc.${setting}`)
  .join(":");
const PROGRESS_SEEDS = 100;
const SHOWN_PER_KIND = 2;

const text = { type: "string" };
const flag = { type: "boolean", default: false };
const { values: options } = parseArgs({
  options: {
    seeds: { ...text, default: String(DEFAULT_SEEDS) },
    from: { ...text, default: "1" },
    jobs: { ...text, default: "2" },
    seed: text,
    record: text,
    without: text,
    plot: text,
    plant: text,
    planted: text,
    trace: flag,
    shrink: flag,
    coverage: flag,
  },
});

/** A file among the substitutes replaces the product's module of the same name. */
const substitutes = {
  name: "substitutes",
  setup({ onResolve }) {
    const filter = new RegExp(`/(${readdirSync(SUBSTITUTES).join("|")})$`);
    onResolve({ filter }, ({ path, importer }) =>
      !importer.startsWith(SOURCES) ? undefined : { path: `${SUBSTITUTES}/${basename(path)}` },
    );
  },
};

/** Limits of the product, lowered so that small files and short waits stand for large and long ones. */
const SCALED = [
  ["src/worker/health/link_probe.ts", "REPLY_BYTES_MAX", 256],
  ["src/base/common/staging.ts", "STREAMED_HELD_BYTES_MAX", 1024],
  ["src/ufs/s3/s3_upload.ts", "PART_BYTES", 2048],
  ["src/ufs/s3/s3_copy.ts", "PART_BYTES", 2048],
  ["src/ufs/s3/s3_copy_notes.ts", "PART_BYTES_MIN", 2048],
  ["src/base/common/limits.ts", "PAGE_BYTES", 256],
  ["src/base/common/limits.ts", "LONG_CHUNK_BYTES", 2 ** 21],
  ["src/client/read/block_read.ts", "CHUNK_BYTES", 768],
  ["src/worker/fetch/fetcher.ts", "RANGE_BYTES_MAX", 768],
  ["src/worker/fetch/fetcher.ts", "PEER_RANGE_BYTES_MAX", 1536],
  ["src/worker/fetch/extents.ts", "PIECE_BYTES_MIN", 256],
  ["src/worker/peers/router.ts", "SMALL_BLOCK_BYTES", 512],
  ["src/worker/fetch/read_ahead.ts", "SHORT_RUN_BYTES", 1024],
  ["src/client/session/directory_cache.ts", "MISSED_NAMES_MIN", 2],
  ["src/client/session/directory_cache.ts", "AGE_MS_MAX", 20_000],
  ["src/master/namespace/directory_leases.ts", "PAGE_CHILDREN", 4],
  ["src/master/leader/sync/directory_renewals.ts", "UNLISTED_NAMES_MIN", 4],
  ["src/client/write/detached_file.ts", "RENEW_MS", 2000],
  ["src/master/leader/writes/lease_keeper.ts", "LEFT_MS", 10_000],
  ["src/master/leader/writes/lease_keeper.ts", "SWEEP_MS", 2000],
  ["src/front_ends/fuse/files/scratch.ts", "MEMORY_BYTES_MAX", 6000],
  ["src/front_ends/fuse/files/extents.ts", "PAGE_BYTES", 500],
  ["src/master/leader/durability/new_names.ts", "STEP_MS", 20],
  ["src/master/leader/durability/job_commits.ts", "OUTAGE_MAX_MS", 8000],
].map(([file, name, value]) => ({
  file,
  find: new RegExp(`const ${name} = .*;`),
  replace: `const ${name} = ${value};`,
}));

function refuse(message) {
  console.error(message);
  process.exit(2);
}

function numberOf(given) {
  return /^[1-9]\d*$/.test(given) ? Number(given) : refuse(`"${given}" is not a positive integer`);
}

function bugNamed(name) {
  const bugs = [...PLANTED_BUGS, ...BLIND_BUGS];
  const names = bugs.map((bug) => bug.name);
  return bugs[names.indexOf(name)] ?? refuse(`No bug "${name}". Choose from: ${names.join(", ")}`);
}

async function bundle(bug) {
  const outfile = `${folder}/${bug?.name ?? "system"}.mjs`;
  const [first, ...also] = [...(bug === undefined ? [] : [bug, ...(bug.also ?? [])]), ...SCALED];
  const plugins = [substitutes, plant({ name: bug?.name ?? "SCALED", ...first, also })];
  const entryPoints = ["test/sim/system/main.ts"];
  await build({ ...nodeTarget, entryPoints, outfile, plugins, sourcemap: false });
  return outfile;
}

/** Runs seeds in one process. Leaving the loop early ends it. */
async function* simulate(script, seeds, plot = options.plot) {
  const order = {
    seeds,
    plot,
    folder: scratch,
    without: options.without?.split(",") ?? [],
    isTraced: options.trace,
    shrinks: options.shrink,
  };
  const flags = [
    `--stack-trace-limit=${options.seed === undefined ? 0 : 12}`,
    ...(seeds.length < LONG_RUN_SEEDS_MIN ? SMALL_HEAP : LARGE_HEAP),
    "--single-threaded-gc",
    "--no-flush-bytecode",
    seeds.length < OPTIMIZED_SEEDS_MIN ? "--no-opt" : "--opt",
    "--no-warnings",
  ];
  const env = options.coverage ? { NODE_V8_COVERAGE: `${folder}/coverage` } : {};
  const child = spawn(process.execPath, [...flags, script, JSON.stringify(order)], {
    env: { GLIBC_TUNABLES, ...env },
    stdio: ["ignore", "pipe", "inherit"],
  });
  const closed = once(child, "close");
  const stop = () => child.kill();
  process.prependListener("exit", stop);
  let count = 0;
  try {
    for await (const line of createInterface({ input: child.stdout })) {
      count += 1;
      yield JSON.parse(line);
    }
    await closed;
  } finally {
    process.off("exit", stop);
    stop();
    await closed;
  }
  if (count === seeds.length) return;
  // An interrupted run must not record a crash.
  if (/SIGINT|SIGTERM|SIGHUP/.test(child.signalCode)) process.exit(1);
  const failure = { kind: "crash", message: "the simulator has died" };
  yield { seed: seeds[count], rounds: 0, counts: {}, failure };
  if (count > 0 && count + 1 < seeds.length) yield* simulate(script, seeds.slice(count + 1), plot);
}

function showFailure({ seed, setup, rounds, failure, scenario }) {
  console.log(
    `\nSeed ${seed} FAILS${rounds > 0 ? ` in round ${rounds}` : ""}: ${failure.message}\n  ${JSON.stringify(setup)}`,
  );
  if (rounds === 0) console.log(`  To replay it add: --seed ${seed} --trace`);
  else if (scenario === undefined)
    console.log(`  For a minimal example add: --seed ${seed} --shrink --trace`);
  for (const [at, { given, tasks, faults }] of scenario?.rounds.entries() ?? [])
    for (const item of [given, ...tasks, ...faults])
      console.log(`  round ${at + 1}: ${JSON.stringify(item)}`);
}

function showProgress(results) {
  const cpuMs = results.slice(-PROGRESS_SEEDS).reduce((sum, one) => sum + (one.cpuMs ?? 0), 0);
  console.log(`${results.length} seeds so far, ${Math.round(cpuMs / PROGRESS_SEEDS)} CPU-ms each`);
}

function summarize(results) {
  const sum = (of) => results.reduce((total, result) => total + (of(result) ?? 0), 0);
  console.log(
    `${results.length} seeds, ${sum((one) => one.rounds)} rounds, ${sum((one) => one.eventCount)} events, ` +
      `${Math.round(sum((one) => one.virtualMs) / 60_000)} virtual min, ${Math.round(sum((one) => one.cpuMs) / results.length)} CPU-ms a seed`,
  );
  const keys = [...new Set(results.flatMap(({ counts }) => Object.keys(counts)))].sort();
  for (const group of ["calls", "ok", "faults", "exceptions", "excused", "workloads"]) {
    const counted = keys
      .filter((key) => key.startsWith(group))
      .map((key) => `${key.slice(group.length)} ${sum((one) => one.counts[key])}`);
    console.log(`${group}:${counted.join()}`);
  }
  const total = (prefix) =>
    keys
      .filter((key) => key.startsWith(prefix))
      .reduce((count, key) => count + sum((one) => one.counts[key]), 0);
  const share = (part, whole) =>
    `${Math.round((100 * total(part)) / (total(whole) || 1))} % of ${total(whole)}`;
  console.log(
    `In rounds, a failure would be excused for ${share("excused", "calls")} calls, and "durable" ` +
      `skips ${share("durable skipped", "durable")} changes. Workloads ran ${total("workloads")} steps.`,
  );
}

async function runSeeds(seeds) {
  const isReplay = options.seed !== undefined;
  const record = options.record ? await openRecord(options.record, bundle) : null;
  const script = record?.script ?? (await bundle(options.plant && bugNamed(options.plant)));
  const results = new Map();
  const failures = new Map();
  const take = (result) => {
    results.set(result.seed, result);
    if (result.failure === null) return;
    const alike = [...(failures.get(result.failure.kind) ?? []), result.seed];
    failures.set(result.failure.kind, alike);
    if (alike.length <= SHOWN_PER_KIND || isReplay) showFailure(result);
  };
  if (!isReplay) record?.results.filter(({ seed }) => seeds.includes(seed)).forEach(take);
  const remaining = seeds.filter((seed) => !results.has(seed));
  const jobs = Math.min(numberOf(options.jobs), remaining.length);
  const work = async (_, job) => {
    const own = remaining.filter((_seed, at) => at % jobs === job);
    // The first seed runs again at the end, where it must take the same course.
    if (job === 0 && !isReplay) own.push(own[0]);
    for await (const result of simulate(script, own)) {
      if ((results.get(result.seed) ?? result).hash !== result.hash)
        result.failure = { kind: "determinism", message: "two runs of this seed differ" };
      else if (results.has(result.seed)) continue;
      if (!isReplay) record?.add(result);
      take(result);
      if (results.size % PROGRESS_SEEDS === 0) showProgress([...results.values()]);
    }
  };
  await Promise.all(Array.from({ length: jobs }, work));
  summarize([...results.values()]);
  const unreached = reportMarks([...results.values()]);
  const lacksMarks = unreached.length > 0 && seeds.length >= DEFAULT_SEEDS && !options.plot;
  if (lacksMarks) console.log(`FAILED, never reached: ${unreached.join(", ")}`);
  if (options.coverage) reportCoverage(script, `${folder}/coverage`);
  for (const [kind, alike] of failures) console.log(`FAILED, ${kind}: --seed ${alike}`);
  return failures.size === 0 && !lacksMarks;
}

/** The first seed that fails with the bug and passes without it. */
async function findBug(bug, cleanScript, seeds) {
  for await (const result of simulate(
    await bundle(bug),
    [bug.seed ?? [], seeds].flat(),
    bug.plot,
  )) {
    if (result.failure === null) continue;
    for await (const clean of simulate(cleanScript, [result.seed], bug.plot))
      if (clean.failure === null) return result;
      else console.log(`Seed ${clean.seed} fails without the bug, too: ${clean.failure.kind}`);
  }
  return null;
}

async function runPlanted(bugs, seeds) {
  const cleanScript = await bundle();
  let foundCount = 0;
  for (const bug of bugs) {
    const found = await findBug(bug, cleanScript, seeds);
    if (found !== null) foundCount += 1;
    const how =
      found === null ? "NOT FOUND" : `seed ${found.seed}  ${found.failure.message.split("\n")[0]}`;
    console.log(`${bug.name.padEnd(34)} ${how}`);
  }
  console.log(`${foundCount} of ${bugs.length} planted bugs were found`);
  return foundCount === bugs.length;
}

const variant = ["without", "plot", "plant", "planted", "coverage"].find((name) => options[name]);
if (options.record && variant) refuse(`--record is for plain runs. Leave out --${variant}`);

mkdirSync("dist/sim", { recursive: true });
const folder = resolve(mkdtempSync("dist/sim/system-"));
const scratch = mkdtempSync(`${existsSync("/dev/shm") ? "/dev/shm" : tmpdir()}/rockpool-sim-`);
process.on("exit", () => {
  for (const path of [folder, scratch]) rmSync(path, { recursive: true, maxRetries: 3 });
});
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(1));

const seeds =
  options.seed?.split(",").map(numberOf) ??
  Array.from({ length: numberOf(options.seeds) }, (_, at) => numberOf(options.from) + at);
const bugs =
  { all: PLANTED_BUGS, blind: BLIND_BUGS }[options.planted] ??
  options.planted?.split(",").map(bugNamed);
process.exitCode = (await (bugs === undefined ? runSeeds(seeds) : runPlanted(bugs, seeds))) ? 0 : 1;
