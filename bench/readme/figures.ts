/**
 * Renders the stored results of benches, between `<!-- figures NAME -->` and `<!-- end -->` in
 * the manual.
 * @module
 */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import type { Cell, Fault } from "../gap/trials.ts";
import { figure, percentile, tableOf, tenths } from "../harness.ts";
import { byteHeadlines, bytes, cores } from "./byte_figures.ts";
import { fanOut, jobs, pooling, spark, training } from "./job_figures.ts";
import { leader } from "./leader_figures.ts";
import { storedResult } from "./parts.ts";
import { alluxio, cold, javaColdReads, smallFiles } from "./peer_figures.ts";
import { datasets, workers } from "./size_figures.ts";

export const FIGURE_PAGES = ["README.md", "docs/performance.md"];
const ABSENT = "not measured";

type Results = {
  failover: { cells: Cell[] };
  alluxio_failover: { cells: Cell[] };
  edge: {
    latency: { step: string; rockpoolMs: number; bucketMs: number }[];
    scaling: { oneMBps: number; threeMBps: number };
    cpu: {
      cached: { mebibytes: number; direct: boolean; secondsPerGB: number }[];
      coldSecondsPerGB: number;
    };
    memory: { served: number; addedMiB: number; statusMs: number };
  };
  core: {
    kernels: { name: string; wasmGBps: number; jsGBps: number }[];
    results: { recoveryGBps: { best: number } }[];
  };
};

const resultOf = <P extends keyof Results>(part: P) => storedResult<Results[P]>(part);

const ALLUXIO_CLIENT = "Java against Alluxio 2.9.4";

function failoverCells(): Cell[] {
  const { cells } = resultOf("alluxio_failover");
  const renamed = cells.map((cell) => ({ ...cell, client: ALLUXIO_CLIENT }));
  return [...resultOf("failover").cells, ...renamed];
}

/** The median over the trials of a client's longest wait. */
function waitOf(client: string, fault: Fault): string {
  const cell = failoverCells().find((one) => one.client === client && one.fault === fault);
  if (cell === undefined) return ABSENT;
  const waitsMs = cell.trials.map(
    (one) => (one.failures.length > 0 ? null : one.longestMs) ?? Infinity,
  );
  const medianMs = percentile(waitsMs, 0.5);
  return medianMs === Infinity ? `over ${cell.capMs / 1000} s` : `${tenths(medianMs / 1000)} s`;
}

function failover(): string {
  const faults = ["leader-killed", "leader-frozen", "worker-frozen"] as const;
  const clients = new Set(failoverCells().map(({ client }) => client));
  return tableOf(
    ["client", "leader killed", "leader frozen", "one of two workers frozen"],
    [...clients].map((client) => [client, ...faults.map((fault) => waitOf(client, fault))]),
  );
}

const edgeTimes = () =>
  resultOf("edge").latency.map((row) => [row.step, `${row.rockpoolMs} ms`, `${row.bucketMs} ms`]);

function edgeCapacity(): string {
  const { cpu, scaling, memory } = resultOf("edge");
  const cost = (reads: string, seconds: number) => [
    `leader's CPU for a GB, in ${reads}`,
    `${seconds.toFixed(2)} s`,
  ];
  return tableOf(
    ["capacity", "value"],
    [
      ...cpu.cached.map(({ mebibytes, direct, secondsPerGB }) =>
        cost(
          `reads of ${mebibytes} MiB ${direct ? "from workers" : "that it relays"}`,
          secondsPerGB,
        ),
      ),
      cost("uncached reads of 8 MiB from workers", cpu.coldSecondsPerGB),
      ["one worker, with all links at 10 MB/s", `${tenths(scaling.oneMBps)} MB/s`],
      ["three such workers", `${tenths(scaling.threeMBps)} MB/s`],
      [
        `resident memory that ${figure(memory.served)} paused downloads add to the leader`,
        `${figure(memory.addedMiB)} MiB`,
      ],
      ["a status call meanwhile", `${Math.round(memory.statusMs)} ms`],
    ],
  );
}

function headlines(): string {
  const seconds = javaColdReads("large").map((pass) => `${tenths(pass.seconds)} s`);
  const waits = ["Java", ALLUXIO_CLIENT].map((client) => waitOf(client, "leader-killed"));
  const [small, , query] = edgeTimes().map((row) => row.slice(1).join(" instead of "));
  return `- **Failover beside Alluxio 2.9.4:** after \`kill -9\` of the leader, Alluxio's own Java client waits
  ${waits.join(" instead of ")}.
- **Cold reads beside Alluxio:** that client reads 512 MiB in ${seconds.join(" instead of ")}.
- **An edge function beside the bucket**, both 25 ms away: a cached file of 4 KiB takes ${small},
  and a Parquet query ${query}.
${byteHeadlines()}`;
}

function core(): string {
  const { results, kernels } = resultOf("core");
  // The other kernels work on a chunk's CRCs, so its size says nothing about them.
  const speeds = kernels
    .filter(({ name }) => /^(CRC-32C|scan|page CRCs|decode)/.test(name))
    .map(({ name, wasmGBps, jsGBps }) => [name, wasmGBps, jsGBps]);
  const recovery = results.map(({ recoveryGBps }) => recoveryGBps.best);
  return tableOf(
    ["GB/s, best round", "`wasm`", "`js`"],
    [...speeds, ["a master recovers its log", ...recovery]],
  );
}

const BLOCKS: Readonly<Record<string, () => string>> = {
  jobs,
  headlines,
  failover,
  edge: () => tableOf(["a Worker reads", "cached in Rockpool", "from the bucket"], edgeTimes()),
  edgeCapacity,
  alluxio,
  core,
  bytes,
  cores,
  leader,
  training,
  spark,
  fanOut,
  pooling,
  cold,
  smallFiles,
  datasets,
  workers,
};

export function withFigures(page: string): string {
  return page.replace(/(<!-- figures (\w+) -->).*?(?=<!-- end -->)/gs, (_, marker, name) => {
    const render = BLOCKS[name] ?? assert.fail(`No figures are called ${name}`);
    return `${marker}\n\n${render()}\n\n`;
  });
}

export function writeFigures(): void {
  for (const path of FIGURE_PAGES) writeFileSync(path, withFigures(readFileSync(path, "utf8")));
}
