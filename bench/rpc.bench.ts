/**
 * Savings of `rockpool.rpc.server=h2` over `grpc-js`, and the cost of TLS: CPU of a worker for each
 * GB that a client writes and reads, and of a master for each call for a file's status, one after
 * the other and 64 at a time. All take turns, round by round. `--pairs=N` sets how many times
 * clusters of each kind are started (2), `--rounds=N` how often each of them is measured (5).
 *
 * `--gbit=N` lets all of them talk over a link of so many Gbit/s, which needs root and Linux. Without
 * it the processors are the limit.
 * @module
 */
import { spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { FileSystem } from "../src/client/file_system.ts";
import { TestCertificates } from "../src/tls/certificate_fixture.ts";
import { LocalCluster } from "../test/process/local_cluster.ts";
import { cpuMs, machineFacts, numberFlag, percentile } from "./harness.ts";

const FILE_BYTES = 64 * 1024 * 1024;
const CALLS = 3000;
const CALLERS = 64;
/** Told to the process that has the link. */
const INSIDE = "--inside";
const WARM_UP_ROUNDS = 2;
const WAYS = [
  "write, ms a GB",
  "read, ms a GB",
  "write, MB/s",
  "read, MB/s",
  "1 caller, µs a call",
  "64 callers, µs a call",
] as const;
type Samples = Record<(typeof WAYS)[number], number[]>;
const NAMES = ["h2", "grpc-js", "tls"] as const;
type Name = (typeof NAMES)[number];
type Rival = {
  readonly name: Name;
  readonly cluster: LocalCluster;
  readonly files: FileSystem;
};

/** @param folder certificates for the one that speaks TLS */
async function start(name: Name, folder: string): Promise<Rival> {
  const tls = name === "tls" ? folder : undefined;
  const definitions = [
    `rockpool.rpc.server=${name === "grpc-js" ? name : "h2"}`,
    `alluxio.network.tls.enabled=${tls !== undefined}`,
    ...(tls === undefined ? [] : [`rockpool.security.dir=${tls}`]),
  ];
  const cluster = await LocalCluster.start({ masters: 1, workers: 1, definitions });
  const files = await FileSystem.connect({ masters: cluster.masters, tls });
  return { name, cluster, files };
}

/** CPU ms that a process takes meanwhile, and the time that passes. */
async function cpuOf(
  pid: number,
  work: () => Promise<unknown>,
): Promise<readonly [number, number]> {
  const [cpuBefore, before] = [cpuMs(pid), performance.now()];
  await work();
  return [cpuMs(pid) - cpuBefore, performance.now() - before];
}

async function round({ cluster, files }: Rival, content: Uint8Array): Promise<readonly number[]> {
  const worker = cluster.pid("worker", 1);
  const master = cluster.pid("master", 1);
  const [written, writingMs] = await cpuOf(worker, () =>
    files.writeFile("/file", content, { writeType: "MUST_CACHE", isOverwrite: true }),
  );
  const [read, readingMs] = await cpuOf(worker, async () => {
    const file = await files.openFile("/file");
    for await (const chunk of file.chunks()) if (chunk.length === 0) return;
  });
  const ask = async (count: number) => {
    for (let call = 0; call < count; call++) await files.getStatus("/file");
  };
  const [alone] = await cpuOf(master, () => ask(CALLS));
  const [together] = await cpuOf(master, () =>
    Promise.all(Array.from({ length: CALLERS }, () => ask(CALLS / CALLERS))),
  );
  const perGB = FILE_BYTES / 1e9;
  const speeds = [writingMs, readingMs].map((ms) => (1e6 * perGB) / ms);
  const perCall = [alone, together].map((ms) => (1000 * ms) / CALLS);
  return [written / perGB, read / perGB, ...speeds, ...perCall];
}

async function pair(
  rounds: number,
  content: Uint8Array,
  folder: string,
  samples: Record<Name, Samples>,
): Promise<void> {
  const rivals: Rival[] = [];
  try {
    for (const name of NAMES) rivals.push(await start(name, folder));
    for (let turn = -WARM_UP_ROUNDS; turn < rounds; turn++)
      for (const rival of turn % 2 === 0 ? rivals : rivals.toReversed()) {
        const figures = await round(rival, content);
        if (turn < 0) continue;
        for (const [at, way] of WAYS.entries())
          samples[rival.name][way].push(figures[at] ?? Number.NaN);
      }
  } finally {
    for (const { files, cluster } of rivals) {
      await files.close();
      await cluster.stop();
    }
  }
}

/** Runs this bench again where the loopback is a link of so many Gbit/s. @returns its exit code */
function runOverLink(gbit: number): number {
  const script = `ip link set lo up && tc qdisc add dev lo root tbf rate ${gbit}gbit burst 1mb latency 50ms && exec "$@"`;
  const again = [process.execPath, ...process.execArgv, ...process.argv.slice(1), INSIDE];
  const words = ["--net", "sh", "-c", script, "sh", ...again];
  return spawnSync("unshare", words, { stdio: "inherit" }).status ?? 1;
}

async function main(gbit: number): Promise<void> {
  const none = () => Object.fromEntries(WAYS.map((way) => [way, [] as number[]])) as Samples;
  const samples = { h2: none(), "grpc-js": none(), tls: none() };
  const made = await TestCertificates.make();
  const folder = made.folder(await made.issue());
  const content = randomBytes(FILE_BYTES);
  const pairs = numberFlag("pairs", 2);
  for (let at = 0; at < pairs; at++) await pair(numberFlag("rounds", 5), content, folder, samples);
  made.remove();
  const median = (name: Name, way: (typeof WAYS)[number]) =>
    Math.round(percentile(samples[name][way], 0.5));
  const results = WAYS.map((way) => {
    const [h2, grpcJs, tls] = [median("h2", way), median("grpc-js", way), median("tls", way)];
    const ratio = Number((h2 / grpcJs).toFixed(2));
    return { way, h2, grpcJs, ratio, tls, tlsRatio: Number((tls / h2).toFixed(2)) };
  });
  for (const { way, h2, grpcJs, ratio, tls, tlsRatio } of results)
    console.log(
      `${way.padEnd(22)} h2 ${h2}, grpc-js ${grpcJs} (h2 takes ${ratio}), tls ${tls} (${tlsRatio} of h2)`,
    );
  const facts = { name: "rpc", measuredAt: new Date().toISOString(), machine: machineFacts() };
  mkdirSync("bench/results", { recursive: true });
  writeFileSync(
    `bench/results/rpc${gbit > 0 ? `_${gbit}gbit` : ""}.json`,
    `${JSON.stringify({ ...facts, fileBytes: FILE_BYTES, results }, null, 2)}\n`,
  );
}

const gbit = numberFlag("gbit", 0);
if (gbit > 0 && !process.argv.includes(INSIDE)) process.exitCode = runOverLink(gbit);
else await main(gbit);
