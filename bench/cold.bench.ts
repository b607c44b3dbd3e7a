/**
 * Reads of a distant bucket, cold and then warm: Rockpool beside Alluxio with the Java client, its
 * mount beside rclone's, and PyArrow without a cache. The store is a real S3 server behind a proxy
 * with 30 ms to the first byte and 50 MB/s a connection. Each answer is checked.
 *
 * Each system first runs all work without the delay, to warm its code. Figures are medians.
 * `--rounds=N` (3); `--systems=A,B` and `--work=A,B` select, and then no result is stored.
 * Needs root, FUSE, a JDK, Maven, Go, Python, and rclone or micromamba.
 * @module
 */
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { S3UnderFileSystem } from "../src/ufs/s3/s3_ufs.ts";
import {
  BUCKET,
  bucketOptions,
  ColdData,
  MiB,
  type Reader,
  type Workload,
} from "../test/services/cold_data.ts";
import { DistantStore, FAR, NEAR } from "../test/services/distant_store.ts";
import { S3Server } from "../test/services/s3_servers.ts";
import { python, READS, SYSTEMS, withCleanUp } from "./cold/systems.ts";
import { numberFlag, percentile, saveResults, textFlag } from "./harness.ts";

const ROUNDS = numberFlag("rounds", 3);
const OF_PYTHON = ["parquet", "safetensors"];
const isSelected = (flag: string, name: string) => textFlag(flag, name).split(",").includes(name);

async function pythonWorkloads(data: ColdData, folder: string) {
  const sums = execFileSync(python(), [READS, "--make", folder], { encoding: "utf8" }).split(" ");
  const made = async (work: string, count: number, share: number) => {
    const content = readFileSync(join(folder, work));
    const expected = count * Number(sums[OF_PYTHON.indexOf(work)]);
    const fresh = await data.copies(content, count);
    return { work, count, expected, bytes: count * share * content.length, fresh };
  };
  return {
    parquet: await made("parquet", 8, 2 / 16),
    safetensors: await made("safetensors", 1, 1),
  };
}

async function workloadsOf(data: ColdData, folder: string): Promise<Record<string, Workload>> {
  const large = await data.oneFile(512 * MiB);
  return {
    large: large(1),
    shared: large(8),
    footers: await data.footers(),
    tree: await data.tree(),
    small: await data.smallFiles(1000),
    ...(OF_PYTHON.some((work) => isSelected("work", work)) &&
      (await pythonWorkloads(data, folder))),
  };
}

async function measure(store: DistantStore, reader: Reader, workload: Workload, paths: string[]) {
  const pass = async (path: string) => {
    execFileSync("sync"); // or this pass would pay for the writes of earlier ones
    const begunMs = performance.now();
    await reader.run(workload, path);
    const seconds = (performance.now() - begunMs) / 1000;
    const { requests, bytes } = await store.takeCounts();
    return { seconds, requests, fetchedPerRead: workload.bytes && bytes / workload.bytes };
  };
  type Pass = Awaited<ReturnType<typeof pass>>;
  const mediansOf = (passes: Pass[]) => {
    const median = (name: keyof Pass) =>
      Number(
        percentile(
          passes.map((one) => one[name]),
          0.5,
        ).toFixed(2),
      );
    return {
      seconds: median("seconds"),
      requests: median("requests"),
      fetchedPerRead: median("fetchedPerRead"),
    };
  };
  const [cold, warm]: [Pass[], Pass[]] = [[], []];
  for (const path of paths) {
    cold.push(await pass(path));
    warm.push(await pass(path));
  }
  return { cold: mediansOf(cold), warm: mediansOf(warm) };
}

/** MB/s of one object of 512 MiB through the store's driver. */
async function uploadRate(store: DistantStore): Promise<number> {
  const ufs = new S3UnderFileSystem("/", bucketOptions(store.endpoint));
  const piece = randomBytes(MiB);
  const rates: number[] = [];
  store.distance = FAR;
  for (let round = 0; round < ROUNDS; round++) {
    const begunMs = performance.now();
    const writer = await ufs.create(`/uploads/${round}`, { owner: "", group: "", mode: 0o644 });
    for (let count = 0; count < 512; count++) await writer.write(piece);
    const { lengthBytes } = await writer.commit();
    rates.push(lengthBytes / 1000 / (performance.now() - begunMs));
  }
  return Math.round(percentile(rates, 0.5));
}

const rows: object[] = [];
await withCleanUp(async (scratch, deferToEnd) => {
  const server = await S3Server.start(BUCKET);
  deferToEnd(() => server.stop());
  const store = await DistantStore.start(server.port);
  deferToEnd(() => store.stop());
  if (isSelected("work", "upload")) {
    rows.push({ system: "rockpool", work: "upload", megabytesPerSecond: await uploadRate(store) });
    console.log(rows[0]);
  }
  // All systems read the same copies, which exist before any of them lists the bucket.
  const all = Object.entries(await workloadsOf(new ColdData(server), scratch))
    .filter(([work]) => isSelected("work", work))
    .map(([work, workload]) => ({
      work,
      workload,
      warmUp: workload.fresh(),
      paths: Array.from({ length: ROUNDS }, workload.fresh),
    }));
  for (const [system, start] of Object.entries(SYSTEMS)) {
    if (!isSelected("systems", system)) continue;
    const plan = all.filter(({ work }) => !(system.endsWith("java") && OF_PYTHON.includes(work)));
    await withCleanUp(async (folder, defer) => {
      store.distance = NEAR;
      const reader = await start({ endpoint: store.endpoint, folder, defer });
      defer(() => reader.stop());
      for (const { workload, warmUp } of plan) await reader.run(workload, warmUp);
      await store.takeCounts();
      store.distance = FAR;
      for (const { work, workload, paths } of plan) {
        const passes = await measure(store, reader, workload, paths);
        rows.push({ system, work, ...passes });
        const cells = Object.entries(passes).map(([name, { seconds, requests, fetchedPerRead }]) =>
          `${name}: ${seconds} s, ${requests} requests, fetches ${fetchedPerRead} x`.padEnd(48),
        );
        console.log(system.padEnd(15), work.padEnd(12), ...cells);
      }
    });
  }
});
saveResults("cold", { rounds: ROUNDS, rows }, ["systems", "work"]);
