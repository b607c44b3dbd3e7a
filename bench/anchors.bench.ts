/**
 * Compares Rockpool with real Alluxio 2.9.4 in one run, under the same Java load: metadata
 * operations, block reads and writes (remote and short-circuit), and the interruption that a client
 * sees when the leader is killed. Both run all the time and are measured by turns, since the speed of
 * a shared machine changes. Prints and stores the medians, their ratio, and how the ratios of single
 * rounds spread. Needs JDK 17 and Maven.
 *
 * `node scripts/bench.mjs anchors [--only=metadata,io,failover] [--rounds=3] [--kills=5]`
 * @module
 */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { JavaWriter, javaToolchain, runLoad } from "../test/interop/java_client.ts";
import { longestGapMs } from "../test/process/gaps.ts";
import { LocalCluster } from "../test/process/local_cluster.ts";
import { AlluxioCluster } from "./anchors/alluxio_cluster.ts";
import { cpuMs, machineFacts, numberFlag, percentile, textFlag } from "./harness.ts";

/** First port of the other system, far from the default ports of both. */
const RIVAL_PORT = 25_100;
const MASTERS = [1, 2, 3];
const REMOTE = "alluxio.user.short.circuit.enabled=false";
const SHORT_CIRCUIT = "alluxio.user.short.circuit.enabled=true";

type Rival = {
  readonly name: "alluxio" | "rockpool";
  readonly addresses: string;
  /** Process ids of its servers. */
  pids(): readonly number[];
  killLeader(): Promise<number>;
  restart(master: number): Promise<void>;
  stop(): Promise<void>;
};
/** The values of each figure, one for each round. */
type Figures = Record<string, readonly number[]>;

const parts = new Set(textFlag("only", "metadata,io,failover").split(","));
const kills = numberFlag("kills", 5);
const rounds = numberFlag("rounds", 3); // one round would meet servers that have just started
const beside = textFlag("beside", "alluxio");

async function startAlluxio(folder: string): Promise<Rival> {
  const cluster = new AlluxioCluster(folder, RIVAL_PORT);
  await cluster.start();
  return {
    name: "alluxio",
    addresses: cluster.addresses(),
    pids: () => cluster.pids(),
    async killLeader() {
      const leader = cluster.leader();
      cluster.kill(leader);
      return leader;
    },
    async restart(master) {
      cluster.startMaster(master);
      await delay(30_000); // Alluxio does not show when a standby has caught up
    },
    stop: async () => cluster.stop(),
  };
}

/** @param build folder of another build; left out for this one */
async function startRockpool(build?: string): Promise<Rival> {
  const cluster = await LocalCluster.start({
    ...{ masters: MASTERS.length, workers: 1, workerBytes: 4 * 1024 ** 3 },
    ...(build === undefined ? {} : { cli: join(build, "bin/rockpool") }),
  });
  return {
    name: "rockpool",
    addresses: cluster.masters.join(","),
    pids: () => [
      ...MASTERS.map((master) => cluster.pid("master", master)),
      cluster.pid("worker", 1),
    ],
    async killLeader() {
      const leader = await cluster.leader();
      cluster.kill("master", leader, "SIGKILL");
      return leader;
    },
    async restart(master) {
      await cluster.startProcess("master", master);
      await cluster.untilHealthy();
    },
    stop: () => cluster.stop(),
  };
}

const cpuOf = (rival: Rival) => () => rival.pids().reduce((sum, pid) => sum + cpuMs(pid), 0);

type Load = {
  readonly label: string;
  readonly words: readonly string[];
  readonly settings: readonly string[];
};

const LOADS: readonly Load[] = [
  ...(parts.has("metadata")
    ? [{ label: "metadata16", words: ["metadata", "16", textFlag("calls", "300")], settings: [] }]
    : []),
  ...(parts.has("io")
    ? [1, 4].flatMap((streams) => {
        const words = ["io", "256", String(streams), "4"];
        return [
          { label: `remote${streams}`, words, settings: [REMOTE] },
          { label: `shortCircuit${streams}`, words, settings: [SHORT_CIRCUIT] },
        ];
      })
    : []),
];

/** All rivals take turns at each load. */
async function loaded(rivals: readonly Rival[], classpath: string): Promise<readonly Figures[]> {
  const found = rivals.map(() => new Map<string, number[]>());
  for (const { label, words, settings } of LOADS)
    for (let round = 0; round < rounds; round++)
      for (const [index, rival] of rivals.entries()) {
        const address = `alluxio.master.rpc.addresses=${rival.addresses}`;
        const figures = await runLoad(classpath, [...words, address, ...settings], cpuOf(rival));
        for (const [name, value] of Object.entries(figures)) {
          const values = found[index]?.get(`${label}.${name}`) ?? [];
          found[index]?.set(`${label}.${name}`, [...values, value]);
        }
      }
  return found.map((figures) => Object.fromEntries(figures));
}

/**
 * Measures the longest time without an acknowledgement around each kill. Alluxio is killed at most
 * twice, since each time takes a minute.
 */
async function failover(rival: Rival, classpath: string): Promise<Figures> {
  const settings = { "alluxio.master.rpc.addresses": rival.addresses };
  const writer = new JavaWriter(classpath, "/failover", "MUST_CACHE", settings);
  await writer.ready;
  const gaps: number[] = [];
  const moreThan = async (count: number) => {
    while (writer.acknowledged.length <= count) await delay(5);
  };
  const times = rival.name === "alluxio" ? Math.min(kills, 2) : kills;
  for (let time = 0; time < times; time++) {
    await moreThan(writer.acknowledged.length + 20);
    const master = await rival.killLeader();
    const killedMs = Date.now();
    // Compared by time, because acknowledgements from before the kill may still be in the pipe.
    while (writer.acknowledged.filter(({ startMs }) => startMs > killedMs).length < 20)
      await delay(20);
    gaps.push(longestGapMs(writer.acknowledged, killedMs));
    await rival.restart(master);
  }
  await writer.stop();
  return {
    "killGapMs.p50": [percentile(gaps, 0.5)],
    "killGapMs.max": [Math.max(...gaps)],
    "killGapMs.failures": [writer.failures.length],
  };
}

async function compared(
  starts: readonly (() => Promise<Rival>)[],
  classpath: string,
): Promise<readonly Figures[]> {
  const rivals: Rival[] = [];
  try {
    for (const start of starts) rivals.push(await start());
    const figures = [...(await loaded(rivals, classpath))];
    if (parts.has("failover"))
      for (const [index, rival] of rivals.entries())
        figures[index] = { ...figures[index], ...(await failover(rival, classpath)) };
    return figures;
  } finally {
    for (const rival of rivals) await rival.stop();
  }
}

const java = javaToolchain();
if (java.kind === "missing") {
  console.error(`The anchors need Java: ${java.why}`);
  process.exit(1);
}
const folder = mkdtempSync(join(tmpdir(), "rockpool-anchors-"));
const others: Readonly<Record<string, readonly (() => Promise<Rival>)[]>> = {
  alluxio: [() => startAlluxio(folder)],
  none: [],
};
const starts = [() => startRockpool(), ...(others[beside] ?? [() => startRockpool(beside)])];
const [ours = {}, theirs = {}] = await compared(starts, java.classpath);
rmSync(folder, { recursive: true, force: true });

const ratioOf = (mine: number, other = Number.NaN) => Number((mine / other).toPrecision(3));
const rows = Object.entries(ours).map(([name, mine]) => {
  const other = theirs[name] ?? [];
  const rockpool = percentile(mine, 0.5);
  const alluxio = percentile(other, 0.5);
  const roundRatios = mine.map((value, round) => ratioOf(value, other[round]));
  return { name, rockpool, alluxio, ratio: ratioOf(rockpool, alluxio), roundRatios };
});
const line = (words: readonly (string | number)[]) =>
  words
    .map((word, at) => (at === 0 ? String(word).padEnd(32) : String(word).padStart(12)))
    .join("");
const rivalName = beside === "alluxio" ? "Alluxio" : "the other";
console.log(`\n${line(["", "Rockpool", rivalName, "ratio", "lowest", "highest"])}`);
for (const { name, rockpool, alluxio, ratio, roundRatios } of rows)
  console.log(
    line([name, rockpool, alluxio, ratio, Math.min(...roundRatios), Math.max(...roundRatios)]),
  );
if (beside === "alluxio") {
  mkdirSync("bench/results", { recursive: true });
  const facts = { name: "anchors", measuredAt: new Date().toISOString(), machine: machineFacts() };
  writeFileSync("bench/results/anchors.json", `${JSON.stringify({ ...facts, rows }, null, 2)}\n`);
}
