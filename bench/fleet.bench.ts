/**
 * Several hosts, each with a worker and a link of 8 MB/s, before a bucket with 32 MB/s and 30 ms.
 * Sizes are scaled down with the links: the model has 32 blocks, like 2 GiB by default.
 *
 * - `fan-out`: all hosts read one model at once, by each route and without a cache.
 * - `pooling`: they share shuffled epochs over 70 % and 150 % of their caches together.
 * - `persist`: one host, and then four, write files of 512 KiB until the bucket has them.
 *
 * `--hosts=N` (8), `--rate=MB` (8), `--rounds=N` of the fan-out (3), `--epochs=N` (3). With
 * `--only=PART` or `--routes=A,B`, no result is stored.
 * Needs root, FUSE, iproute2, nftables, Go, a JDK and Maven.
 * @module
 */
import { execFile, spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { crc32 } from "node:zlib";
import { mixBits } from "../src/base/common/placement.ts";
import { keyLine } from "../src/front_ends/s3/auth/keys.ts";
import { javaToolchain } from "../test/interop/java_client.ts";
import { BUCKET, bucketSettings, ColdData, MiB, Reader } from "../test/services/cold_data.ts";
import { DistantStore, FAR } from "../test/services/distant_store.ts";
import { Fleet } from "../test/services/fleet.ts";
import { ACCESS_KEY, S3Server, SECRET_KEY } from "../test/services/s3_servers.ts";
import { type Site, withCleanUp } from "./cold/systems.ts";
import { type LinkedHost, Links, receivedBytes } from "./fleet/links.ts";
import { serveReads } from "./fleet/reader.ts";
import { numberFlag, printTable, saveResults, tenths, textFlag } from "./harness.ts";

const RATE = numberFlag("rate", 8) * 1e6;
const MODEL_BYTES = 64 * MiB;
const POOLED_CACHE_BYTES = 16 * MiB;
const ROUTES = ["no cache", "mount", "S3 API", "library", "Java"];
const S3_PORT = 39_999;
const SELF = [process.execPath, ...process.argv.slice(1)];
const isSelected = (flag: string, name: string) => textFlag(flag, name).split(",").includes(name);

type Bed = {
  readonly store: DistantStore;
  readonly data: ColdData;
  readonly master: LinkedHost;
  readonly hosts: readonly LinkedHost[];
};
type Running = Bed & { readonly fleet: Fleet; readonly defer: Site["defer"] };
type Row = readonly (string | number)[];

function withFleet(bed: Bed, cacheBytes: number, work: (running: Running) => Promise<Row[]>) {
  return withCleanUp(async (folder, defer) => {
    const keys = join(folder, "keys");
    writeFileSync(keys, keyLine({ id: ACCESS_KEY, secret: SECRET_KEY, user: "root" }), {
      mode: 0o600,
    });
    const fleet = await Fleet.create(bed.master, {
      ...bucketSettings(bed.store.endpoint),
      "alluxio.user.block.size.bytes.default": MODEL_BYTES / 32,
      "alluxio.user.file.metadata.sync.interval": "1min",
      "alluxio.worker.ramdisk.size": cacheBytes,
      "rockpool.user.file.java.relay.enabled": "true",
      "rockpool.s3.keys.path": keys,
      "rockpool.s3.port": S3_PORT,
    });
    defer(() => fleet.stop());
    await fleet.start(bed.hosts);
    return work({ ...bed, fleet, defer });
  });
}

async function placeOf(route: string, host: LinkedHost, { fleet, store, defer }: Running) {
  if (route === "no cache") return store.endpoint;
  if (route === "S3 API") return `http://${host.address}:${S3_PORT}`;
  if (route !== "mount") return fleet.masterAddress;
  const point = join(fleet.folder, host.address, "files");
  mkdirSync(point);
  await fleet.run(host, "mount", "/", point);
  defer(() => fleet.run(host, "unmount", "--lazy", point));
  return point;
}

function startReaders(route: string, running: Running): Promise<Reader[]> {
  const start = async (host: LinkedHost) => {
    const place = await placeOf(route, host, running);
    const [file = "", ...words] = [...host.prefix, ...SELF, `--reader=${route}`, `--at=${place}`];
    const reader =
      route === "Java" ? Reader.java(classpath(), place, host.prefix) : new Reader(file, words);
    running.defer(() => reader.stop());
    return reader;
  };
  return Promise.all(running.hosts.map(start));
}

function classpath(): string {
  const java = javaToolchain();
  if (java.kind === "missing") throw new Error(`Install a JDK and Maven: ${java.why}`);
  return java.classpath;
}

/** @returns seconds, bytes from the bucket by the data's, and network bytes by those read */
async function measure(bed: Bed, bytes: number, readBytes: number, reads: () => Promise<void>[]) {
  await bed.store.takeCounts();
  const [before, begunMs] = [receivedBytes(bed.hosts), performance.now()];
  await Promise.all(reads());
  const seconds = (performance.now() - begunMs) / 1000;
  const fetched = await bed.store.takeCounts();
  return [seconds, fetched.bytes / bytes, (receivedBytes(bed.hosts) - before) / readBytes];
}

async function fanOut(running: Running): Promise<Row[]> {
  const { data, fleet, master, hosts } = running;
  const [small, model] = [(await data.oneFile(4 * MiB))(1), (await data.oneFile(MODEL_BYTES))(1)];
  const plans = ROUTES.filter((route) => isSelected("routes", route)).map((route) => {
    return { route, first: small.fresh(), cold: model.fresh(), loaded: model.fresh() };
  });
  const rows: Row[] = [];
  for (const { route, first, ...paths } of plans) {
    const readers = await startReaders(route, running);
    await Promise.all(readers.map((reader) => reader.run(small, first)));
    for (const [state, path] of Object.entries(paths).slice(0, route === "no cache" ? 1 : 2)) {
      if (state === "loaded") await fleet.run(master, "fs", "load", path);
      const reads = () => readers.map((reader) => reader.run(model, path));
      const figures = await measure(running, MODEL_BYTES, hosts.length * MODEL_BYTES, reads);
      rows.push([`${state} model, ${route}`, ...figures]);
    }
  }
  return rows;
}

/** Each row is that of the round with the median time, since the hosts compete for the CPU. */
async function medianFanOut(bed: Bed): Promise<Row[]> {
  const rounds: Row[][] = [];
  while (rounds.length < numberFlag("rounds", 3))
    rounds.push(await withFleet(bed, 1024 * MiB, fanOut));
  return (rounds[0] ?? []).map(([name]) => {
    const rows = rounds.flat().filter((row) => row[0] === name);
    rows.sort((a, b) => Number(a[1]) - Number(b[1]));
    console.log(`${name}: ${rows.map((row) => tenths(Number(row[1]))).join(", ")} s`);
    return rows[rows.length >> 1] ?? [];
  });
}

/** All processes load and compile their code on cores that real hosts would not share. */
async function warmUp({ data, fleet, master }: Running, readers: readonly Reader[]): Promise<void> {
  const [sample, count] = [randomBytes(4096), 64];
  const fresh = await data.copies(sample, count);
  const workload = { work: "some", count, expected: count * crc32(sample), bytes: 0, fresh };
  const pathsIn = (folder: string) => Array.from({ length: count }, (_, at) => `${folder}/${at}`);
  await Promise.all(readers.map((reader) => reader.run(workload, pathsIn(fresh()).join())));
  await fleet.run(master, "fs", "free", "/");
}

/** By the library, since the kernel would cache a mount's files, too. */
async function pooling(running: Running, percent: number): Promise<Row[]> {
  const { data, hosts } = running;
  const sample = randomBytes(MiB / 4);
  const count = Math.round((percent * POOLED_CACHE_BYTES) / 100 / sample.length);
  const [total, expected] = [count * hosts.length, count * crc32(sample)];
  const fresh = await data.copies(sample, total);
  const [folder, bytes] = [fresh(), total * sample.length];
  const share = { work: "some", count, expected, bytes, fresh };
  const rows: Row[] = [];
  for (const route of ["no cache", "library"]) {
    const readers = await startReaders(route, running);
    await warmUp(running, readers);
    for (let epoch = 1; epoch <= numberFlag("epochs", 3); epoch++) {
      const rank = (name: number) => Number(mixBits(BigInt(epoch * total + name)));
      const names = [...Array(total).keys()].sort((a, b) => rank(a) - rank(b));
      const paths = names.map((name) => `${folder}/${name}`);
      const reads = () => readers.map((reader) => reader.run(share, paths.splice(0, count).join()));
      const figures = await measure(running, bytes, bytes, reads);
      rows.push([`${percent} %, epoch ${epoch}, ${route}`, ...figures]);
    }
  }
  return rows;
}

async function persisting(running: Running): Promise<Row[]> {
  const points = await Promise.all(running.hosts.map((host) => placeOf("mount", host, running)));
  const script = 'mkdir "$0"; cd "$0"; head -c "$1" /dev/zero | split -b 512K; sync ./*';
  const rateOf = async (hostCount: number, bytes: number) => {
    const begunMs = performance.now();
    const write = (point: string) =>
      promisify(execFile)("sh", [
        "-ec",
        script,
        join(point, randomBytes(4).toString("hex")),
        `${bytes}`,
      ]);
    await Promise.all(points.slice(0, hostCount).map(write));
    return (hostCount * bytes) / (performance.now() - begunMs) / 1000;
  };
  await rateOf(points.length, 4 * MiB); // warms up
  const [one, all] = [await rateOf(1, 8 * RATE), await rateOf(points.length, 8 * RATE)];
  return [
    ["1", one, 1],
    [`${points.length}`, all, all / one],
  ];
}

async function runAll(defer: Site["defer"]): Promise<void> {
  const links = new Links(4 * RATE);
  defer(() => links.close());
  const server = await S3Server.start(BUCKET);
  defer(() => server.stop());
  const store = await DistantStore.start(server.port, links.hub);
  defer(() => store.stop());
  store.distance = FAR;
  const hosts: LinkedHost[] = [];
  while (hosts.length < numberFlag("hosts", 8)) hosts.push(await links.addHost(RATE));
  const bed = { store, hosts, data: new ColdData(server), master: await links.addHost(RATE) };
  const rows = isSelected("only", "fan-out") ? await medianFanOut(bed) : [];
  for (const percent of isSelected("only", "pooling") ? [70, 150] : [])
    rows.push(...(await withFleet(bed, POOLED_CACHE_BYTES, (one) => pooling(one, percent))));
  const head = ["read", "seconds", "from the bucket", "network ÷ read"];
  if (rows.length > 0) printTable(head, rows);
  if (isSelected("only", "persist")) {
    const four = { ...bed, hosts: hosts.slice(0, 4) };
    printTable(
      ["writing hosts", "MB/s", "÷ one host"],
      await withFleet(four, 1024 * MiB, persisting),
    );
  }
  saveResults("fleet", { head, rows }, ["only", "routes"]);
}

if (textFlag("reader", "") !== "") await serveReads(textFlag("reader", ""), textFlag("at", ""));
else if (process.pid === 1) await withCleanUp((_, defer) => runAll(defer));
else {
  // Tools are installed while there still is a network.
  await (await S3Server.start()).stop();
  if (isSelected("routes", "Java")) classpath();
  const isolated = ["--net", "--pid", "--mount-proc", "--kill-child", ...SELF];
  process.exitCode = spawnSync("unshare", isolated, { stdio: "inherit" }).status ?? 1;
}
