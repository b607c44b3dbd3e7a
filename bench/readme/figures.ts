/**
 * Renders the results of the README's bench, between `<!-- figures NAME -->` and `<!-- end -->` in
 * the manual.
 * @module
 */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import type { Cell, Fault } from "../gap/trials.ts";
import { figure, type machineFacts, percentile, tableOf } from "../harness.ts";
import { byteHeadlines, bytes, cores } from "./byte_figures.ts";
import { leader } from "./leader_figures.ts";
import { PART_NAMES, type Part, resultPath } from "./parts.ts";

export const FIGURE_PAGES = ["README.md", "docs/performance.md"];
const ABSENT = "not measured";

type Cost = { readonly seconds: number; readonly requests: number };
export const STEPS = ["whole job", "first epoch", "later epoch", "checkpoint"] as const;
export type TrainingRow = Cost & { readonly route: string; readonly step: (typeof STEPS)[number] };

type Results = {
  rollout: { rows: [read: string, seconds: number, copies: number][] };
  training: { rows: TrainingRow[] };
  spark: { rows: (Cost & { route: string })[] };
  failover: { cells: Cell[] };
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
    results: { flavour: string; cpuMsPerGB: Record<string, { best: number; median: number }> }[];
  };
  alluxio: { rows: { system: string; work: string; cold: Cost & { fetchedPerRead: number } }[] };
};
type Conditions = { machine: ReturnType<typeof machineFacts>; busyPercentBefore?: number };

const resultOf = <P extends Part>(part: P): Results[P] & Conditions =>
  JSON.parse(readFileSync(resultPath(part), "utf8"));

const tenths = (value: number) => figure(Math.round(10 * value) / 10);

const costText = (cost: Cost | undefined) =>
  cost === undefined ? ABSENT : `${tenths(cost.seconds)} s, ${figure(cost.requests)} requests`;

const training = (step: TrainingRow["step"]) =>
  ["rockpool-mount", "direct"].map((route) =>
    costText(resultOf("training").rows.find((row) => row.route === route && row.step === step)),
  );

const spark = (route: string) =>
  costText(resultOf("spark").rows.find((row) => row.route === route));

function rollout(read: string): string {
  const row = resultOf("rollout").rows.find(([name]) => name === read);
  return row === undefined ? ABSENT : `${tenths(row[1])} s, fetches ${tenths(row[2])} × the file`;
}

function jobs(): string {
  const build = (part: Part) => resultOf(part).machine.release;
  const direct = rollout("cold model, no cache");
  return tableOf(
    ["whole job", "Rockpool", "the bucket alone", "release"],
    [
      [
        "PyTorch: three epochs of 10,000 files, with checkpoints",
        ...training("whole job"),
        build("training"),
      ],
      ["… its first epoch", ...training("first epoch"), ""],
      ["Spark writes 100 Parquet files", spark("rockpool"), spark("magic"), build("spark")],
      [
        "eight hosts on 8 MB/s links read the same 64 MiB file, cold",
        rollout("cold model, mount"),
        direct,
        build("rollout"),
      ],
      ["… after `fs load`", rollout("loaded model, mount"), direct, ""],
    ],
  );
}

const coldReads = (work: string) =>
  ["rockpool-java", "alluxio-java"].map(
    (system) =>
      resultOf("alluxio").rows.find((row) => row.system === system && row.work === work)?.cold ??
      assert.fail(`The result lacks "${work}" of ${system}`),
  );

const ALLUXIO_CLIENT = "Java against Alluxio 2.9.4";

function failoverCells(): Cell[] {
  const alluxio: Cell[] = JSON.parse(readFileSync("bench/results/gap_alluxio.json", "utf8")).cells;
  const renamed = alluxio.map((cell) => ({ ...cell, client: ALLUXIO_CLIENT }));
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
  const seconds = coldReads("large").map((cold) => `${tenths(cold.seconds)} s`);
  const waits = ["Java", ALLUXIO_CLIENT].map((client) => waitOf(client, "leader-killed"));
  const [small, , query] = edgeTimes().map((row) => row.slice(1).join(" instead of "));
  return `- **Failover beside Alluxio 2.9.4:** after \`kill -9\` of the leader, Alluxio's own Java client waits
  ${waits.join(" instead of ")}.
- **Cold reads beside Alluxio:** that client reads 512 MiB in ${seconds.join(" instead of ")}.
- **An edge function beside the bucket**, both 25 ms away: a cached file of 4 KiB takes ${small},
  and a Parquet query ${query}.
${byteHeadlines()}`;
}

function conditions(): string {
  const rows = PART_NAMES.map((part) => {
    const { machine, busyPercentBefore: busy } = resultOf(part);
    return [
      `\`${part}\``,
      `${machine.release}, \`${machine.commit}\``,
      `${machine.cpuCount} × ${machine.cpu}, Node ${machine.node}`,
      busy === undefined ? ABSENT : `${busy} %`,
      tenths(machine.loadAverage[0] ?? Number.NaN),
    ];
  });
  return tableOf(["part", "build", "machine", "CPU in use before", "load, with the bench"], rows);
}

function alluxio(): string {
  const works = {
    large: "read 512 MiB",
    footers: "footer and 1 MiB of 24 files of 128 MiB",
    tree: "list 300 folders, 3,000 files",
  };
  const rows = Object.entries(works).map(([work, name]) => [
    name,
    ...coldReads(work).map(costText),
  ]);
  const fetched = coldReads("footers").map((cold) => tenths(cold.fetchedPerRead));
  return tableOf(
    ["nothing is cached", "Rockpool", "Alluxio 2.9.4"],
    rows.toSpliced(2, 0, ["… bytes fetched ÷ read", ...fetched]),
  );
}

function core(): string {
  const { results, kernels } = resultOf("core");
  const ways = Object.keys(results[0]?.cpuMsPerGB ?? {}).map((way) => [
    way,
    ...results.map(({ cpuMsPerGB: { [way]: ms } }) =>
      ms === undefined ? ABSENT : `${figure(ms.best)} / ${figure(ms.median)}`,
    ),
  ]);
  const flavours = results.map(({ flavour }) => `\`${flavour}\``);
  const speeds = kernels.map(({ name, wasmGBps, jsGBps }) => [name, wasmGBps, jsGBps]);
  return [
    tableOf(["CPU for a GB in ms, best / median", ...flavours], ways),
    tableOf(["kernel, GB/s, best", "`wasm`", "`js`"], speeds),
  ].join("\n\n");
}

const BLOCKS: Readonly<Record<string, () => string>> = {
  jobs,
  headlines,
  conditions,
  failover,
  edge: () => tableOf(["a Worker reads", "cached in Rockpool", "from the bucket"], edgeTimes()),
  edgeCapacity,
  alluxio,
  core,
  bytes,
  cores,
  leader,
  training: () =>
    tableOf(
      ["", "Rockpool", "no cache"],
      STEPS.map((step) => [step, ...training(step)]),
    ),
  spark: () =>
    tableOf(
      ["route", "job"],
      [
        ["Rockpool", spark("rockpool")],
        ["Rockpool with negative caching", spark("negative-cache")],
        ["`s3a://`, magic committer", spark("magic")],
        ["local disk", spark("disk")],
      ],
    ),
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
