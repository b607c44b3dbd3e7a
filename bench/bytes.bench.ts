/**
 * The CPU that a GB costs on each way through a mount: with `rockpool.core=wasm` and `js` on four
 * data threads, without threads, and through rclone. One program reads or writes one file. The
 * bucket is MinIO behind TLS. Needs Python, and rclone or micromamba.
 *
 * `node scripts/bench.mjs bytes [--only=rclone,wasm,js,no-threads] [--mib=1024] [--rounds=3]`
 * @module
 */
import { execFile, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { type AddressInfo, connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { createServer } from "node:tls";
import { promisify } from "node:util";
import { poll } from "../src/base/world/waiting.ts";
import { FileSystem } from "../src/client/file_system.ts";
import { TestCertificates } from "../src/network/tls/certificate_fixture.ts";
import { CA_FILE } from "../src/network/tls/certificates.ts";
import { LocalCluster } from "../test/process/local_cluster.ts";
import { BUCKET, bucketSettings } from "../test/services/cold_data.ts";
import { startMinio } from "../test/services/minio_server.ts";
import { ACCESS_KEY, SECRET_KEY } from "../test/services/s3_servers.ts";
import { type Defer, withCleanUp } from "./clean_up.ts";
import { rclone } from "./cold/systems.ts";
import { chosen, figure, numberFlag, printTable, saveResults } from "./harness.ts";

const FILE_BYTES = numberFlag("mib", 1024) * 2 ** 20;
const ROUNDS = numberFlag("rounds", 3);
const SETUPS = {
  wasm: ["rockpool.core=wasm", "rockpool.data.threads=4"],
  js: ["rockpool.core=js", "rockpool.data.threads=4"],
  "no-threads": ["rockpool.core=wasm", "rockpool.data.threads=0"],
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
type Cost = {
  /** The mount and the workers. */
  readonly all: number;
  readonly mount: number;
  /** The busiest main thread, which limits a host with many cores. */
  readonly main: number;
  /** The busiest thread of any kind. */
  readonly busiest: number;
};
/** The first process is the mount's. */
type Mounted = { readonly file: string; readonly pids: readonly number[] };
const costs: Record<string, Record<string, Cost>> = {};

function threadsOf(pid: number) {
  return readdirSync(`/proc/${pid}/task`).map((task) => {
    const nanoseconds = Number.parseFloat(
      readFileSync(`/proc/${pid}/task/${task}/schedstat`, "utf8"),
    );
    return { pid, id: Number(task), cost: nanoseconds / FILE_BYTES };
  });
}

async function costOf({ file, pids }: Mounted, program: string): Promise<Cost> {
  const earlier = new Map(pids.flatMap(threadsOf).map(({ id, cost }) => [id, cost]));
  await promisify(execFile)("python3", ["-c", program, file]);
  const threads = pids.flatMap(threadsOf);
  const spentBy = (some: typeof threads) =>
    some.map(({ id, cost }) => cost - (earlier.get(id) ?? 0));
  const sum = (costs: number[]) => costs.reduce((total, one) => total + one);
  return {
    all: sum(spentBy(threads)),
    mount: sum(spentBy(threads.filter(({ pid }) => pid === pids[0]))),
    main: Math.max(...spentBy(threads.filter(({ pid, id }) => pid === id))),
    busiest: Math.max(...spentBy(threads)),
  };
}

/** A step keeps its median round. One more round before them warms the code. */
function stepsOf(setup: string) {
  return async (way: string, mounted: Mounted, program: string, prepare = async () => {}) => {
    const rounds: Cost[] = [];
    for (let round = 0; round <= ROUNDS; round++) {
      await prepare();
      rounds.push(await costOf(mounted, program));
    }
    const median = rounds.slice(1).sort((one, other) => one.all - other.all)[ROUNDS >> 1] as Cost;
    costs[way] = { ...costs[way], [setup]: median };
  };
}

/** A bucket with one file. Processes that start later trust it. @returns its endpoint */
async function startBucket(defer: Defer): Promise<string> {
  const minio = await startMinio(BUCKET);
  defer(() => minio.stop());
  await minio.client.putObject({ Bucket: BUCKET, Key: "file", Body: randomBytes(FILE_BYTES) });
  const certificates = await TestCertificates.make();
  defer(() => certificates.remove());
  const ca = join(certificates.folder(null), CA_FILE);
  Object.assign(process.env, { NODE_EXTRA_CA_CERTS: ca, SSL_CERT_FILE: ca, AWS_CA_BUNDLE: "" });
  const proxy = createServer(await certificates.issue(), (socket) =>
    pipeline(socket, connect(minio.port, "127.0.0.1"), socket, () => {}),
  );
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  defer(() => proxy.close());
  return `https://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
}

async function measureRclone(endpoint: string, defer: Defer): Promise<void> {
  const home = mkdtempSync(join(tmpdir(), "rclone-"));
  defer(() => rm(home, { recursive: true }));
  async function mountWith(cacheMode: string): Promise<Mounted> {
    const folder = join(home, cacheMode);
    mkdirSync(folder);
    const child = spawn(rclone(), [
      ...["mount", `:s3:${BUCKET}`, folder, "--config=", "--use-server-modtime"],
      ...["--s3-provider=Minio", `--s3-endpoint=${endpoint}`, "--max-read-ahead=1M"],
      ...[`--s3-access-key-id=${ACCESS_KEY}`, `--s3-secret-access-key=${SECRET_KEY}`],
      ...[`--vfs-cache-mode=${cacheMode}`, `--cache-dir=${home}/cache`],
    ]);
    defer(() => child.kill() && once(child, "exit"));
    await poll(() => readFileSync("/proc/mounts", "utf8").includes(folder), {
      everyMs: 100,
      timeoutMs: 30_000,
    });
    return { file: join(folder, "file"), pids: [child.pid ?? 0] };
  }
  const [step, uncached] = [stepsOf("rclone"), await mountWith("off")];
  await step("cold", uncached, PROGRAMS.read);
  await step("cached here", await mountWith("full"), PROGRAMS.read);
  await step("write and `fsync`", { ...uncached, file: `${uncached.file}.new` }, PROGRAMS.write);
}

/** A cluster on the bucket, and a way to start further daemons on named hosts. */
async function start(endpoint: string, definitions: readonly string[], defer: Defer) {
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
  const settings = Object.entries(bucketSettings(endpoint)).slice(1);
  await files.mount("/bucket", `s3://${BUCKET}/`, { properties: new Map(settings) });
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

async function measureSetup(
  setup: keyof typeof SETUPS,
  endpoint: string,
  defer: Defer,
): Promise<void> {
  const { cluster, files, daemon } = await start(endpoint, SETUPS[setup], defer);
  async function mountOn(host: string) {
    const folder = join(cluster.dir, host, "mount");
    const pid = await daemon(
      host,
      ["mount", "--foreground", "/bucket", folder],
      [`alluxio.locality.node=${host}`],
    );
    return { file: join(folder, "file"), pids: [pid, cluster.pid("worker", 1)] };
  }
  const step = stepsOf(setup);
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

const setups = chosen("only", ["rclone", "wasm", "js", "no-threads"] as const);
await withCleanUp(async (deferToEnd) => {
  const endpoint = await startBucket(deferToEnd);
  for (const setup of setups)
    await withCleanUp((defer) =>
      setup === "rclone" ? measureRclone(endpoint, defer) : measureSetup(setup, endpoint, defer),
    );
});
printTable(
  ["CPU s/GB: all / mount / main / busiest", ...setups],
  Object.entries(costs).map(([way, bySetup]) => [
    way,
    ...setups.map((setup) =>
      Object.values(bySetup[setup] ?? {})
        .map((cost) => figure(cost))
        .join(" / "),
    ),
  ]),
);
saveResults("bytes", { costs }, ["only"]);
