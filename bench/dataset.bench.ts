/**
 * Epochs of a PyTorch DataLoader over small files in a bucket 30 ms away: through Rockpool's mount
 * and S3 API, through rclone's mount, and without a cache. The bytes of each epoch are checked.
 *
 *     cold     nothing is cached
 *     cached   by a new mount, as on another host
 *     again    by the same mount, whose pages the kernel has
 *     later    after the sync interval, and without a new listing, like most of a long job
 *
 * `--files=N` (10,000 of 100 KiB); `--routes=A,B` selects, and then no result is stored.
 * Needs root, FUSE, Go and micromamba.
 * @module
 */
import { execFileSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { BUCKET, ColdData } from "../test/services/cold_data.ts";
import { DistantStore, FAR } from "../test/services/distant_store.ts";
import { S3Server } from "../test/services/s3_servers.ts";
import { withCleanUp } from "./cold/systems.ts";
import { ROUTES, SYNC_SECONDS } from "./dataset/routes.ts";
import { numberFlag, printTable, saveResults, textFlag } from "./harness.ts";

const FILES = numberFlag("files", 10_000);
const FILES_PER_DIRECTORY = 500;
const selected = Object.entries(ROUTES).filter(([name]) =>
  textFlag("routes", name).split(",").includes(name),
);
const rows: { route: string; epoch: string; filesPerSecond: number; requests: number }[] = [];

await withCleanUp(async (scratch, defer) => {
  const server = await S3Server.start(BUCKET);
  defer(() => server.stop());
  const store = await DistantStore.start(server.port);
  defer(() => store.stop());
  store.distance = FAR;
  const data = new ColdData(server);
  const dataset = await data.smallFiles(
    FILES,
    (n) => `${Math.floor(n / FILES_PER_DIRECTORY)}/${n}`,
  );
  const probe = await data.smallFiles(1);
  const [path, probePath] = [dataset.fresh(), probe.fresh()];
  const later: (() => Promise<void>)[] = [];

  for (const [route, start] of selected) {
    const folder = join(scratch, route);
    mkdirSync(folder);
    const { loader, remount } = await start({ endpoint: store.endpoint, folder, defer });
    defer(() => loader.stop());
    const measure = async (epoch: string) => {
      execFileSync("sync"); // or this epoch would pay for the writes of earlier ones
      await store.takeCounts();
      const begunMs = performance.now();
      await loader.run({ ...dataset, work: epoch === "later" ? "read" : "list" }, path);
      const filesPerSecond = Math.round((1000 * FILES) / (performance.now() - begunMs));
      rows.push({ route, epoch, filesPerSecond, requests: (await store.takeCounts()).requests });
    };
    await loader.run({ ...probe, work: "list" }, probePath); // waits for Python's imports
    await measure("cold");
    if (route === "direct") continue;
    await remount?.();
    await measure("cached");
    if (remount !== undefined) await measure("again");
    const expired = sleep(1000 * (SYNC_SECONDS + 1));
    later.push(() => expired.then(() => measure("later")));
  }
  for (const measure of later) await measure();
});

printTable(["route", "epoch", "files a second", "requests"], rows.map(Object.values));
saveResults("dataset", { files: FILES, rows }, ["routes"]);
