/**
 * The CPU that a GB costs on each way through a mount, with `rockpool.core=wasm` and `js`, and with
 * data threads. "All" sums the mount and the workers. "Main" is the busiest of their main threads,
 * which limits a host with many cores. The bucket is MinIO, over plain HTTP. Needs Python.
 *
 * `node scripts/bench.mjs bytes [--only=wasm,js,threads] [--mib=512] [--rounds=3]`
 * @module
 */
import { execFile, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, readFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { FileSystem } from "../src/client/file_system.ts";
import { LocalCluster } from "../test/process/local_cluster.ts";
import { BUCKET, bucketSettings } from "../test/services/cold_data.ts";
import { startMinio } from "../test/services/minio_server.ts";
import { chosen, figure, numberFlag, percentile, printTable, saveResults } from "./harness.ts";
import { type Defer, withCleanUp } from "./hot_paths/systems.ts";

const FILE_BYTES = numberFlag("mib", 512) * 2 ** 20;
const ROUNDS = numberFlag("rounds", 3);
const SETUPS = {
  wasm: ["rockpool.core=wasm", "rockpool.data.threads=0"],
  js: ["rockpool.core=js", "rockpool.data.threads=0"],
  threads: ["rockpool.core=wasm", "rockpool.data.threads=4"],
};

const UNCACHED = `import mmap, os, sys, zlib
file = open(sys.argv[1], "rb", 0); os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)`;
const PROGRAMS = {
  read: `${UNCACHED}\nwhile file.read(1 << 20): pass\nassert file.tell() == ${FILE_BYTES}`,
  map: `${UNCACHED}\nzlib.adler32(mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ))`,
  write: `import os, sys
file, chunk = open(sys.argv[1], "wb", 0), os.urandom(1 << 20)
for _ in range(${FILE_BYTES >> 20}): file.write(chunk)
os.fsync(file.fileno())`,
};

/** CPU seconds for a GB. */
type Cost = { readonly all: number; readonly main: number };
const costs: Record<string, Record<string, Cost>> = {};

function secondsOf(statPath: string): number {
  const fields = readFileSync(statPath, "utf8").split(") ")[1]?.split(" ") ?? [];
  return (Number(fields[11]) + Number(fields[12])) / 100;
}

async function costOf(pids: readonly number[], program: string, path: string): Promise<Cost> {
  const meter = (pathOf: (pid: number) => string) => {
    const earlier = pids.map((pid) => secondsOf(pathOf(pid)));
    return () =>
      pids.map((pid, at) => (secondsOf(pathOf(pid)) - (earlier[at] ?? 0)) / (FILE_BYTES / 1e9));
  };
  const [all, main] = [
    meter((pid) => `/proc/${pid}/stat`),
    meter((pid) => `/proc/${pid}/task/${pid}/stat`),
  ];
  await promisify(execFile)("python3", ["-c", program, path]);
  return { all: all().reduce((sum, one) => sum + one), main: Math.max(...main()) };
}

/** A cluster with one file in its bucket, and a way to start further daemons on named hosts. */
async function start(definitions: readonly string[], defer: Defer) {
  const minio = await startMinio(BUCKET);
  defer(() => minio.stop());
  const cluster = await LocalCluster.start({
    masters: 1,
    workers: 1,
    workerBytes: 4 * FILE_BYTES,
    definitions: [
      ...definitions,
      "alluxio.locality.node=first",
      "alluxio.worker.hostname=127.0.0.2",
      "alluxio.worker.bind.host=127.0.0.2",
    ],
  });
  defer(() => cluster.stop());
  const files = await FileSystem.connect({ masters: cluster.masters });
  defer(() => files.close());
  const settings = Object.entries(bucketSettings(`http://127.0.0.1:${minio.port}`)).slice(1);
  await files.mount("/bucket", `s3://${BUCKET}/`, { properties: new Map(settings) });
  await files.writeFile("/bucket/file", randomBytes(FILE_BYTES), { writeType: "THROUGH" });
  async function daemon(name: string, words: readonly string[], own: readonly string[]) {
    const home = join(cluster.dir, name);
    mkdirSync(join(home, "mount"), { recursive: true });
    const env = { ...process.env, ALLUXIO_HOME: home, ALLUXIO_CONF_DIR: join(cluster.dir, "conf") };
    const flags = [...definitions, `alluxio.work.dir=${home}`, ...own].map((one) => `-D${one}`);
    const child = spawn("bin/rockpool", [words[0] ?? "", ...flags, ...words.slice(1)], { env });
    defer(() => child.kill() && once(child, "exit"));
    let log = "";
    for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => (log += text));
    await cluster.until(`${name} has started`, () => / main started /.test(log));
    return Number(/ main starting kind=\w+ pid=(\d+)/.exec(log)?.[1]);
  }
  return { cluster, files, daemon };
}

async function measureSetup(setup: keyof typeof SETUPS, defer: Defer): Promise<void> {
  const { cluster, files, daemon } = await start(SETUPS[setup], defer);
  async function mountOn(host: string) {
    const folder = join(cluster.dir, host, "mount");
    const pid = await daemon(
      host,
      ["mount", "--foreground", "/bucket", folder],
      [`alluxio.locality.node=${host}`],
    );
    return { file: join(folder, "file"), pids: [pid, cluster.pid("worker", 1)] };
  }
  async function step(
    way: string,
    { file, pids }: typeof here,
    program: string,
    prepare = async () => {},
  ) {
    const rounds: Cost[] = [];
    for (let round = 0; round <= ROUNDS; round++) {
      await prepare();
      rounds.push(await costOf(pids, program, file));
    }
    const median = (key: keyof Cost) =>
      percentile(
        rounds.slice(1).map((cost) => cost[key]),
        0.5,
      );
    costs[way] = { ...costs[way], [setup]: { all: median("all"), main: median("main") } };
  }
  const [here, elsewhere] = [await mountOn("first"), await mountOn("second")];
  const cachedCount = async () =>
    (await files.getStatus("/bucket/file")).blocks.filter(({ locations }) => locations.length > 0)
      .length;
  await step("cold", here, PROGRAMS.read, async () => {
    await cluster.cli("fs", "free", "/bucket/file");
    await cluster.until("it is freed", async () => (await cachedCount()) === 0);
  });
  await cluster.cli("fs", "load", "/bucket/file");
  await step("cached here", here, PROGRAMS.read);
  await step("cached elsewhere", elsewhere, PROGRAMS.read);
  await step("cached elsewhere, `mmap`", elsewhere, PROGRAMS.map);
  const written = { ...here, file: `${here.file}.new` };
  await step("write and `fsync`", written, PROGRAMS.write, () => rm(written.file, { force: true }));
  // Its cache is small, so it keeps little of what it passes on.
  const own = await daemon(
    "peer",
    ["worker"],
    [
      ...[
        "alluxio.locality.node=third",
        "alluxio.worker.hostname=127.0.0.3",
        "alluxio.worker.ramdisk.size=64MB",
      ],
      ...[
        "alluxio.worker.bind.host=127.0.0.3",
        "alluxio.worker.rpc.port=0",
        "alluxio.worker.web.port=0",
      ],
      `alluxio.worker.tieredstore.level0.dirs.path=${join(cluster.dir, "peer", "mount")}`,
    ],
  );
  await cluster.until("it has registered", async () =>
    (await cluster.cli("fsadmin", "report", "capacity")).stdout.includes("127.0.0.3"),
  );
  const relayed = await mountOn("third");
  await step("cached on a peer", { ...relayed, pids: [...relayed.pids, own] }, PROGRAMS.read);
}

const setups = chosen("only", ["wasm", "js", "threads"] as const);
for (const setup of setups) await withCleanUp((defer) => measureSetup(setup, defer));
printTable(
  ["one file, CPU s/GB: all / main", ...setups],
  Object.entries(costs).map(([way, bySetup]) => [
    way,
    ...Object.values(bySetup).map(({ all, main }) => `${figure(all)} / ${figure(main)}`),
  ]),
);
saveResults("bytes", { costs }, ["only"]);
