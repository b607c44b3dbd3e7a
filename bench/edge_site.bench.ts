/**
 * What an edge function gets from a cluster.
 *
 * - `latency`: a Worker in workerd with a client for each request, 25 ms from the cluster and from
 *   MinIO, whose first byte takes 30 ms more. The least time of seven tries counts.
 * - `scaling`: throughput with one and three workers whose links carry 10 MB/s, as the leader's does.
 * - `cpu`: the leader's CPU for each GB, in cached reads of 2 and 8 MiB, and cold ones of 8 MiB.
 * - `memory`: what 1,000 paused downloads through the leader add to its memory.
 * - `overload`: the leader's peak memory under ten times the load that 256 MB admit.
 *
 * `--parts=latency,cpu` selects parts.
 * @module
 */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { FileSystem } from "../src/client/file_system.ts";
import { pausedDownloads } from "../test/edge/downloads.ts";
import { salesParquet } from "../test/edge/libraries.ts";
import { startWorker } from "../test/edge/runtimes.ts";
import { edgePackage } from "../test/process/edge_package.ts";
import { LocalCluster } from "../test/process/local_cluster.ts";
import { mountOptionsFor, startMinio } from "../test/services/minio_server.ts";
import { ACCESS_KEY, SECRET_KEY } from "../test/services/s3_servers.ts";
import { chosen, cpuMs, inParallel, privateBytes, saveResults } from "./harness.ts";

const MIB = 1 << 20;
const ONE_WAY_MS = 25;
const FIRST_BYTE_MS = 30;
const LINK_BYTES_PER_MS = 10_000;
const SECRET = randomBytes(32).toString("hex");
const edge = await edgePackage();
const folder = mkdtempSync(join(tmpdir(), "rockpool-edge-bench-"));

const VISITOR = `
import { connect, openFile, respond } from "@rockpool/edge";
import { AwsClient } from "aws4fetch";
import { parquetReadObjects } from "hyparquet";
const cache = new Map();
// Masters name a worker by its own port, which is not far away.
const plain = fetch;
let worker;
globalThis.fetch = (to, init) => plain(String(to).includes("/edge/block/") ? to.replace(new URL(to).origin, worker) : to, init);
async function run({ name, headers, masters, token, bucket, keys, farWorker }) {
  worker = farWorker;
  const isQuery = name.endsWith(".parquet");
  const query = async (file) => new Response(\`\${(await parquetReadObjects({ file, columns: ["id", "price"] })).length}\`);
  if (masters) {
    const client = connect({ masters, token });
    if (!isQuery) return respond(client, new Request("http://x/", { headers }), "/lab/" + name, { onEnd: () => client.close() });
    return query(await openFile(client, "/lab/" + name, { tailBytes: 512 * 1024 })).finally(() => client.close());
  }
  const s3 = new AwsClient({ ...keys, service: "s3", region: "us-east-1", cache });
  const get = (init) => s3.fetch(bucket + name, init);
  if (!isQuery) return get({ headers });
  const byteLength = Number((await get({ method: "HEAD" })).headers.get("content-length"));
  const slice = async (from, to = byteLength) => (await get({ headers: { range: \`bytes=\${from}-\${to - 1}\` } })).arrayBuffer();
  return query({ byteLength, slice });
}
export default { fetch: async (request) => run(await request.json()) };`;

type Pass = (from: Socket, to: Socket) => void;

const delayed =
  (ms: number): Pass =>
  (from, to) =>
    from.on("data", (bytes) => setTimeout(() => to.write(bytes), ms));

/** All connections that use it share one link. */
function limited(): Pass {
  let freeMs = 0;
  return (from, to) =>
    from.on("data", (bytes) => {
      freeMs = Math.max(freeMs, performance.now() - 20) + bytes.length / LINK_BYTES_PER_MS;
      from.pause();
      setTimeout(
        () => to.write(bytes, () => from.resume()),
        Math.max(0, freeMs - performance.now()),
      );
    });
}

async function relay(port: number, out: Pass, back: Pass): Promise<string> {
  const server = createServer({ noDelay: true }, (client) => {
    const target = connect({ port, host: "127.0.0.1", noDelay: true });
    for (const socket of [client, target]) socket.on("error", () => socket.destroy());
    client.on("close", () => target.destroy());
    out(client, target);
    back(target, client);
  });
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`; // it listens on TCP
}

async function startSite(workers: number, settings: readonly string[]) {
  const definitions = [`rockpool.edge.secret.path=${join(folder, "secret")}`, ...settings];
  const cluster = await LocalCluster.start({ masters: 1, workers, definitions });
  const files = await FileSystem.connect({ masters: cluster.masters });
  const signed = { secret: SECRET, user: cluster.user, ttlMs: 3_600_000 };
  const { webPort } = cluster.node("master", 1);
  const masters = `http://localhost:${webPort}`;
  return { cluster, files, signed, webPort, masters, token: await edge.signToken(signed) };
}

type Site = Awaited<ReturnType<typeof startSite>>;

async function withSite<T>(
  workers: number,
  run: (site: Site) => Promise<T>,
  settings: readonly string[] = [],
): Promise<T> {
  const site = await startSite(workers, settings);
  try {
    return await run(site);
  } finally {
    await site.files.close();
    await site.cluster.stop();
  }
}

async function leastMs(port: number, job: object): Promise<number> {
  let least = Infinity;
  for (let tries = 0; tries < 7; tries++) {
    const startedMs = performance.now();
    const init = { method: "POST", body: JSON.stringify(job) };
    const answer = await fetch(`http://127.0.0.1:${port}/`, init);
    await answer.arrayBuffer();
    if (!answer.ok) throw new Error(`HTTP ${answer.status}`);
    least = Math.min(least, performance.now() - startedMs);
  }
  return Math.round(least);
}

async function latency({ cluster, files, webPort, token }: Site) {
  const minio = await startMinio("lab");
  writeFileSync(join(folder, "visitor.js"), VISITOR);
  const at = mkdtempSync(join(folder, "workerd-"));
  const worker = await startWorker(at, join(folder, "visitor.js"), {}, "workerd");
  try {
    const steps = [
      ["4 KiB", "small", randomBytes(4096), {}],
      ["64 KiB of a large file", "large", randomBytes(32 * MIB), { range: "bytes=-65536" }],
      ["hyparquet, two columns", "sales.parquet", (await salesParquet()).bytes, {}],
      ["8 MiB", "medium", randomBytes(8 * MIB), {}],
    ] as const;
    for (const [, Key, Body] of steps) await minio.client.putObject({ Bucket: "lab", Key, Body });
    await cluster.cli("fs", "mount", ...mountOptionsFor(minio.endpoint), "/lab", "s3://lab/");
    const far = delayed(ONE_WAY_MS);
    const farWorker = await relay(cluster.node("worker", 1).webPort, far, far);
    const rockpool = { masters: await relay(webPort, far, far), farWorker, token };
    const bucket = `${await relay(minio.port, delayed(ONE_WAY_MS + FIRST_BYTE_MS), far)}/lab/`;
    const keys = { accessKeyId: ACCESS_KEY, secretAccessKey: SECRET_KEY };
    const rows = [];
    for (const [step, name, , headers] of steps) {
      await files.readFile(`/lab/${name}`);
      const rockpoolMs = await leastMs(worker.port, { name, headers, ...rockpool });
      const bucketMs = await leastMs(worker.port, { name, headers, bucket, keys });
      rows.push({ step, rockpoolMs, bucketMs });
    }
    return rows;
  } finally {
    await worker.close();
    await minio.stop();
  }
}

/** Reads random files with a client each. @returns MB/s */
async function throughput({ cluster, files, masters, token, webPort }: Site, workers: number) {
  const [count, bytes] = [150, randomBytes(2 * MIB)];
  await inParallel(count, 4, (at) => files.writeFile(`/${at}`, bytes, { writeType: "THROUGH" }));
  await inParallel(count, 4, (at) => files.readFile(`/${at}`));
  const links = new Map<string, string>();
  const ports = Array.from({ length: workers }, (_, at) => cluster.node("worker", at + 1).webPort);
  for (const port of [webPort, ...ports])
    links.set(`http://localhost:${port}`, await relay(port, delayed(0), limited()));
  const plain = globalThis.fetch;
  globalThis.fetch = (url, init) => {
    const { origin, pathname, search } = new URL(String(url));
    return plain(`${links.get(origin)}${pathname}${search}`, init);
  };
  const [reads, startedMs] = [(count * workers) / 2, performance.now()];
  await inParallel(reads, 8 * workers, async () => {
    const client = edge.connect({ masters, token });
    await client.read(`/${Math.floor(Math.random() * count)}`).finally(() => client.close());
  });
  globalThis.fetch = plain;
  return (reads * bytes.length) / 1000 / (performance.now() - startedMs);
}

async function scaling() {
  const oneMBps = await withSite(1, (site) => throughput(site, 1));
  const threeMBps = await withSite(3, (site) => throughput(site, 3));
  return { oneMBps, threeMBps, ratio: threeMBps / oneMBps };
}

async function cpu({ cluster, files, masters, token }: Site) {
  await files.writeFile("/large", randomBytes(32 * MIB));
  const pid = cluster.pid("master", 1);
  const read = async (length: number, direct: boolean) => {
    const client = edge.connect({ masters, token, direct });
    await client.read("/large", { length }).finally(() => client.close());
  };
  await inParallel(3000, 4, () => read(1, true)); // until the code is compiled
  const rows = [];
  for (const [mebibytes, direct] of [
    [2, true],
    [8, true],
    [8, false],
  ] as const) {
    const [beforeMs, count] = [cpuMs(pid), 2048 / mebibytes];
    await inParallel(count, 2, () => read(mebibytes * MIB, direct));
    rows.push({ mebibytes, direct, secondsPerGB: (cpuMs(pid) - beforeMs) / 1000 / 2.147 });
  }
  return rows;
}

async function coldCpu({ cluster, files, masters, token }: Site) {
  const [count, length, bytes] = [8, 8 * MIB, randomBytes(128 * MIB)];
  await inParallel(count, 2, (at) => files.writeFile(`/${at}`, bytes, { writeType: "THROUGH" }));
  const pid = cluster.pid("master", 1);
  const beforeMs = cpuMs(pid);
  await inParallel(count, 2, async (at) => {
    for (let offset = 0; offset < bytes.length; offset += length) {
      const client = edge.connect({ masters, token });
      await client.read(`/${at}`, { offset, length }).finally(() => client.close());
    }
  });
  return ((cpuMs(pid) - beforeMs) * 1e6) / (count * bytes.length);
}

async function memory({ cluster, files, masters, signed, token }: Site) {
  await files.writeFile("/film", randomBytes(32 * MIB));
  const pid = cluster.pid("master", 1);
  const beforeBytes = privateBytes(pid);
  const downloads = await pausedDownloads(await edge.signUrl(masters, "/film", signed), 1000);
  // Until the kernel's buffers are full.
  for (let lastMs = -Infinity; cpuMs(pid) - lastMs > 200; await delay(2000)) lastMs = cpuMs(pid);
  const client = edge.connect({ masters, token });
  const startedMs = performance.now();
  await client.status("/film").finally(() => client.close());
  const statusMs = performance.now() - startedMs;
  const addedMiB = (privateBytes(pid) - beforeBytes) / MIB;
  const served = downloads.filter(({ statusCode }) => statusCode === 200).length;
  for (const download of downloads) download.destroy();
  return { served, addedMiB, statusMs };
}

/** 320 uploads of 8 MiB at once from four users, beside 200 paused downloads. */
async function overload({ cluster, files, masters, signed }: Site) {
  await files.writeFile("/film", randomBytes(32 * MIB));
  await files.createDirectory("/in", { mode: 0o777 });
  const [pid, piece] = [cluster.pid("master", 1), randomBytes(MIB)];
  const upload = async (_: unknown, at: number) => {
    const token = await edge.signToken({ ...signed, user: `user${at % 4}`, write: true });
    const client = edge.connect({ masters, token, budgetMs: 120_000, stallMs: 60_000 });
    let left = 8;
    const source = new ReadableStream({ pull: (to) => (left-- ? to.enqueue(piece) : to.close()) });
    await edge.writeFile(client, `/in/${at}`, source).finally(() => client.close());
  };
  await upload(null, 1000);
  const beforeBytes = privateBytes(pid);
  let peakBytes = 0;
  const sampling = setInterval(() => {
    peakBytes = Math.max(peakBytes, privateBytes(pid));
  }, 100);
  const downloads = await pausedDownloads(await edge.signUrl(masters, "/film", signed), 200);
  const ends = await Promise.allSettled(Array.from({ length: 320 }, upload));
  clearInterval(sampling);
  for (const download of downloads) download.destroy();
  const failures = ends.flatMap((end) => (end.status === "rejected" ? `${end.reason}` : []));
  const stored = ends.length - failures.length;
  return { stored, failures: [...new Set(failures)], addedMiB: (peakBytes - beforeBytes) / MIB };
}

const PARTS = {
  latency: () => withSite(1, latency),
  scaling,
  cpu: () =>
    withSite(2, async (site) => ({
      cached: await cpu(site),
      coldSecondsPerGB: await coldCpu(site),
    })),
  memory: () => withSite(1, memory),
  overload: () => withSite(1, overload, ["rockpool.edge.memory.max=256MB"]),
};

writeFileSync(join(folder, "secret"), SECRET);
try {
  const results: Record<string, unknown> = {};
  for (const part of chosen("parts", [
    "latency",
    "scaling",
    "cpu",
    "memory",
    "overload",
  ] as const)) {
    results[part] = await PARTS[part]();
    console.log(part, results[part]);
  }
  saveResults("edge_site", results, ["parts"]);
} finally {
  rmSync(folder, { recursive: true, force: true });
}
