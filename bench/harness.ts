/**
 * Common parts of all benches: warm-up, rounds, medians, data about the machine, and the results
 * file.
 *
 * A case runs in many short rounds. The compared cases take turns, so that other load affects all
 * of them equally. `best` is the 10th percentile of the rounds' times: the speed without
 * interruptions, which is most repeatable on shared machines. `median` includes the effect of other
 * load.
 * @module
 */
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { availableParallelism, cpus, loadavg, totalmem } from "node:os";

export type BenchCase = {
  readonly name: string;
  /** Number of bytes that one call of `run` processes; 0 if throughput does not apply. */
  readonly bytesPerCall: number;
  readonly run: () => void;
};

export type BenchResult = {
  readonly name: string;
  readonly bestNsPerCall: number;
  readonly medianNsPerCall: number;
  /** Decimal gigabytes per second in the best rounds; null when the case has no bytes. */
  readonly bestGBps: number | null;
  readonly medianGBps: number | null;
};

const WARM_UP_MS = 150;
const ROUND_MS = 4;
const ROUND_COUNT = 41;

/** Runs all cases in turns. Returns their results in the given order. */
export function measure(cases: readonly BenchCase[]): BenchResult[] {
  const callsPerRound = cases.map(warmUp);
  const rounds = cases.map((): number[] => []);
  for (let round = 0; round < ROUND_COUNT; round++) {
    for (const [index, { run }] of cases.entries()) {
      const calls = callsPerRound[index] ?? 1;
      rounds[index]?.push(timeOf(run, calls) / calls);
    }
  }
  return cases.map((benchCase, index) => resultOf(benchCase, rounds[index] ?? []));
}

/** @returns the number of calls per round */
function warmUp({ run }: BenchCase): number {
  const start = performance.now();
  let calls = 0;
  do {
    run();
    calls++;
  } while (performance.now() - start < WARM_UP_MS);
  return Math.max(1, Math.round((calls * ROUND_MS) / WARM_UP_MS));
}

function timeOf(run: () => void, calls: number): number {
  const start = process.hrtime.bigint();
  for (let call = 0; call < calls; call++) run();
  return Number(process.hrtime.bigint() - start);
}

function resultOf(benchCase: BenchCase, nsPerCall: readonly number[]): BenchResult {
  const bestNsPerCall = percentile(nsPerCall, 0.1);
  const medianNsPerCall = percentile(nsPerCall, 0.5);
  const { name, bytesPerCall } = benchCase;
  const speed = (ns: number) => (bytesPerCall === 0 ? null : round(bytesPerCall / ns));
  return {
    name,
    bestNsPerCall: round(bestNsPerCall),
    medianNsPerCall: round(medianNsPerCall),
    bestGBps: speed(bestNsPerCall),
    medianGBps: speed(medianNsPerCall),
  };
}

/** @param share 0 to 1 @returns NaN when there are no samples */
export function percentile(samples: readonly number[], share: number): number {
  const sorted = [...samples].sort((a, b) => a - b);
  const at = Math.min(sorted.length - 1, Math.floor(sorted.length * share));
  return sorted[at] ?? Number.NaN;
}

function round(value: number): number {
  return Number(value.toPrecision(4));
}

/** Value of `--name=` on the command line, or the fallback. */
export function textFlag(name: string, fallback: string): string {
  const prefix = `--${name}=`;
  const given = process.argv.find((argument) => argument.startsWith(prefix));
  return given?.slice(prefix.length) ?? fallback;
}

/** Numeric value of `--name=` on the command line, or the fallback. */
export function numberFlag(name: string, fallback: number): number {
  return Number(textFlag(name, String(fallback)));
}

/** The values of `--flag=A,B`; all without that flag. */
export function chosen<T extends string>(flag: string, all: readonly T[]): T[] {
  const names = textFlag(flag, all.join()).split(",");
  const found = all.filter((name) => names.includes(name));
  if (found.length < names.length) throw new Error(`--${flag} takes some of ${all.join()}`);
  return found;
}

/** With "+" if the product's sources have uncommitted changes. */
function commit(): string {
  const git = (...words: string[]) => String(spawnSync("git", words).stdout ?? "").trim();
  const isChanged = git("status", "--porcelain", "src", "asm", "hadoop") !== "";
  return (git("rev-parse", "--short=8", "HEAD") || "unknown") + (isChanged ? "+" : "");
}

/** The machine, its load, and the build that it runs. */
export function machineFacts() {
  return {
    release: /^## (\S+)/m.exec(readFileSync("CHANGELOG.md", "utf8"))?.[1] ?? "unknown",
    commit: commit(),
    cpu: cpus()[0]?.model ?? "unknown",
    cpuCount: cpus().length,
    coresSeen: availableParallelism(),
    memoryBytes: totalmem(),
    loadAverage: loadavg().map(round),
    platform: `${process.platform} ${process.arch}`,
    node: process.version,
    v8: process.versions.v8,
  };
}

/** CPU time that a process has used, from the kernel. The resolution is 10 ms. */
export function cpuMs(pid: number): number {
  const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]?.split(" ") ?? [];
  return 10 * (Number(fields[11]) + Number(fields[12]));
}

/** Resident memory of a process that no file backs. */
export function privateBytes(pid: number): number {
  return 1024 * Number(/RssAnon:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]);
}

/** Three significant digits. */
export function figure(value: number): string {
  return Number.isFinite(value)
    ? value.toLocaleString("en-US", { maximumSignificantDigits: 3 })
    : "–";
}

export const tenths = (value: number) => figure(Math.round(10 * value) / 10);

type Row = readonly (string | number)[];

/** In Markdown. */
export function tableOf(head: Row, rows: readonly Row[]): string {
  const line = (cells: Row) =>
    `| ${cells.map((cell) => (typeof cell === "number" ? figure(cell) : cell)).join(" | ")} |`;
  return [line(head), `|${"---|".repeat(head.length)}`, ...rows.map(line)].join("\n");
}

export function printTable(head: Row, rows: readonly Row[]): void {
  console.log(`\n${tableOf(head, rows)}`);
}

/**
 * Writes bench/results/<name>.json, with the date, the machine and the flags. `--save=NAME` gives
 * another name. A run that any of the `selectors` flags has narrowed is stored only then.
 */
export function saveResults(
  name: string,
  results: object,
  selectors: readonly string[] = [],
): void {
  const file = textFlag("save", selectors.some((flag) => textFlag(flag, "") !== "") ? "" : name);
  if (file === "") return;
  const facts = { name, measuredAt: new Date().toISOString(), flags: process.argv.slice(2) };
  const text = JSON.stringify({ ...facts, machine: machineFacts(), ...results }, null, 2);
  writeFileSync(`bench/results/${file}.json`, `${text}\n`);
}

/** Runs `count` calls, `concurrency` at a time. */
export async function inParallel(
  count: number,
  concurrency: number,
  call: (at: number) => Promise<unknown>,
): Promise<void> {
  let next = 0;
  const loop = async () => {
    while (next < count) await call(next++);
  };
  await Promise.all(Array.from({ length: concurrency }, loop));
}
