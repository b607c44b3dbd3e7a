/**
 * Files of 4 KiB through the S3 API and the mount, beside SeaweedFS, and beside versitygw with rclone's
 * mount of it. They take turns, with the same client.
 *
 * `--rounds=N` (3); `--warm-up=SECONDS` (3), for each rival and figure. Needs root, Go, rclone,
 * fusermount3, and SeaweedFS's `weed`, which conda-forge's `seaweedfs` brings.
 * @module
 */
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { inParallel, numberFlag, percentile, saveResults } from "./harness.ts";
import { S3Client } from "./small_files/s3_client.ts";
import {
  BUCKET,
  type Rival,
  startRockpool,
  startSeaweedfs,
  startVersitygw,
} from "./small_files/servers.ts";

const ROUND_MS = 1000;
const SMALL = Buffer.alloc(4096, "0123456789abcdef-");
/** Requests at a time for small files: as many as Node has threads for files. */
const CONCURRENCY = 4;
const LISTED_COUNT = 200;
const ROUNDS = numberFlag("rounds", 3);
const WARM_UP_MS = numberFlag("warm-up", 3) * 1000;

/** One rival in one round. @returns a figure per second */
type Measure = () => Promise<number>;
type Workload = {
  readonly name: string;
  readonly of: (place: Place) => Measure;
};
type Place = { readonly name: string; readonly client: S3Client; readonly folder: string };

/** How many calls end within a second. */
async function rate(run: (at: number) => Promise<unknown>): Promise<number> {
  const begunMs = performance.now();
  let [begun, done] = [0, 0];
  const lane = async () => {
    while (performance.now() - begunMs < ROUND_MS) {
      await run(begun++);
      done += 1;
    }
  };
  await Promise.all(Array.from({ length: CONCURRENCY }, lane));
  return (done * 1000) / (performance.now() - begunMs);
}

const S3: readonly Workload[] = [
  {
    name: "write objects of 4 KiB a second",
    of: ({ client }) => {
      let round = 0;
      return () => {
        round += 1;
        return rate((at) => client.send("PUT", `${BUCKET}/small-${round}/${at}`, SMALL));
      };
    },
  },
  {
    name: "read objects of 4 KiB a second",
    of:
      ({ client }) =>
      () =>
        rate((at) => client.send("GET", `${BUCKET}/listed/${at % LISTED_COUNT}`)),
  },
];

const MOUNT: readonly Workload[] = [
  {
    name: "write files of 4 KiB a second",
    of: ({ folder }) => {
      let round = 0;
      return async () => {
        round += 1;
        const at = join(folder, `files-${round}`);
        await mkdir(at);
        return rate((number) => writeFile(join(at, `${number}`), SMALL));
      };
    },
  },
  {
    name: "read files of 4 KiB a second",
    of:
      ({ folder }) =>
      () =>
        rate((at) => readFile(join(folder, "listed", `${at % LISTED_COUNT}`))),
  },
];

type Row = { readonly name: string; readonly figures: Readonly<Record<string, number>> };

/** All rivals take turns in each round; a figure is the median of the rounds. */
async function compare(
  workloads: readonly Workload[],
  places: readonly Place[],
): Promise<readonly Row[]> {
  const rows: Row[] = [];
  for (const { name, of } of workloads) {
    const all = places.map((place) => ({ place, measure: of(place), found: [] as number[] }));
    for (const { measure } of all)
      for (const begunMs = performance.now(); performance.now() - begunMs < WARM_UP_MS;)
        await measure();
    for (let round = 0; round < ROUNDS; round++)
      for (const { measure, found } of all) found.push(await measure());
    const figures = all.map(
      ({ place, found }) => [place.name, Number(percentile(found, 0.5).toPrecision(3))] as const,
    );
    rows.push({ name, figures: Object.fromEntries(figures) });
    console.log(name.padEnd(42), figures.map((pair) => pair.join(": ")).join("   "));
  }
  return rows;
}

async function prepare(rival: Rival, folder: string): Promise<Place> {
  const client = new S3Client(rival.s3);
  await client.send("PUT", BUCKET);
  await inParallel(LISTED_COUNT, CONCURRENCY, (at) =>
    client.send("PUT", `${BUCKET}/listed/${at}`, SMALL),
  );
  mkdirSync(folder);
  await rival.mount(folder);
  return { name: rival.name, client, folder };
}

async function main(): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), "rockpool-small-files-"));
  const rivals: Rival[] = [];
  try {
    rivals.push(await startRockpool());
    rivals.push(await startRockpool({ writesBack: true }));
    rivals.push(await startVersitygw(folder));
    rivals.push(await startSeaweedfs(folder));
    const places: Place[] = [];
    for (const [at, rival] of rivals.entries())
      places.push(await prepare(rival, join(folder, `mount-${at}`)));
    const s3 = await compare(S3, places);
    const mount = await compare(MOUNT, places);
    for (const { client } of places) client.close();
    saveResults("small_files", { s3, mount });
  } finally {
    for (const rival of rivals) await rival.stop();
    for (const at of rivals.keys())
      execFileSync("sh", ["-c", `umount -l "${join(folder, `mount-${at}`)}" 2>/dev/null || true`]);
    rmSync(folder, { recursive: true, force: true });
  }
}

await main();
