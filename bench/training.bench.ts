/**
 * The I/O of a training job, through a mount and without a cache: three epochs of a PyTorch DataLoader
 * over a bucket 30 ms away. After each, a checkpoint reaches the bucket, and the one before is deleted.
 *
 * The routes take turns, and the mount pauses for a sync interval between its epochs, as in a long job.
 * The time of a pause does not count, but its requests do. Needs root, FUSE, Go and micromamba.
 * @module
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { BUCKET, ColdData, MiB, type Workload } from "../test/services/cold_data.ts";
import { DistantStore, FAR } from "../test/services/distant_store.ts";
import { S3Server } from "../test/services/s3_servers.ts";
import { type Site, withCleanUp } from "./cold/systems.ts";
import { ROUTES, SYNC_SECONDS } from "./dataset/routes.ts";
import { printTable, saveResults } from "./harness.ts";
import { STEPS, type TrainingRow } from "./readme/job_figures.ts";

const CHECKPOINT_BYTES = 64 * MiB;
const COMPARED = ["rockpool-mount", "direct"];
const samples: TrainingRow[] = [];

/** Each route has its own proxy, which counts only its requests. */
async function startJob(route: string, server: S3Server, folder: string, defer: Site["defer"]) {
  const store = await DistantStore.start(server.port);
  defer(() => store.stop());
  store.distance = FAR;
  mkdirSync(folder);
  const start = ROUTES[route] ?? assert.fail(route);
  const { loader } = await start({ endpoint: store.endpoint, folder, defer });
  defer(() => loader.stop());
  const measure = async (step: TrainingRow["step"], workload: Workload, path: string) => {
    execFileSync("sync"); // or this step would pay for the writes of earlier ones
    const begunMs = performance.now();
    await loader.run(workload, path);
    const seconds = (performance.now() - begunMs) / 1000;
    samples.push({ route, step, seconds, requests: (await store.takeCounts()).requests });
    console.log(JSON.stringify(samples.at(-1)));
  };
  return { route, loader, store, measure, dueMs: 0 };
}

/** The sum for the whole job, and the mean for a step. */
function summaryOf(route: string, step: TrainingRow["step"]): TrainingRow {
  const isWhole = step === "whole job";
  const own = samples.filter((one) => one.route === route && (isWhole || one.step === step));
  const of = (name: "seconds" | "requests") =>
    own.reduce((sum, one) => sum + one[name], 0) / (isWhole ? 1 : own.length);
  return { route, step, seconds: of("seconds"), requests: Math.round(of("requests")) };
}

await withCleanUp(async (scratch, defer) => {
  const server = await S3Server.start(BUCKET);
  defer(() => server.stop());
  const data = new ColdData(server);
  const dataset = await data.smallFiles(10_000, (n) => `${Math.floor(n / 500)}/${n}`);
  const probe = await data.smallFiles(1);
  const [path, probePath] = [dataset.fresh(), probe.fresh()];
  const save = { ...probe, work: "save", count: CHECKPOINT_BYTES, expected: CHECKPOINT_BYTES };
  const jobs: Awaited<ReturnType<typeof startJob>>[] = [];
  for (const route of COMPARED) {
    const job = await startJob(route, server, join(scratch, route), defer);
    await job.loader.run({ ...probe, work: "list" }, probePath); // waits for Python's imports
    await job.store.takeCounts();
    jobs.push(job);
  }
  for (const epoch of [1, 2, 3])
    for (const job of jobs) {
      await sleep(Math.max(0, job.dueMs - performance.now()));
      if (epoch === 1) await job.measure("first epoch", { ...dataset, work: "list" }, path);
      else await job.measure("later epoch", { ...dataset, work: "read" }, path);
      // Without a cache, nothing expires.
      if (job.route !== "direct") job.dueMs = performance.now() + 1000 * (SYNC_SECONDS + 1);
      const checkpoint = `/run-${job.route}/${epoch}.pt`;
      await job.measure("checkpoint", save, checkpoint);
      assert.ok(statSync(join(server.folder(BUCKET), checkpoint)).size > CHECKPOINT_BYTES);
    }
  const rows = COMPARED.flatMap((route) => STEPS.map((step) => summaryOf(route, step)));
  printTable(["route", "step", "seconds", "requests"], rows.map(Object.values));
  saveResults("training", { rows, samples });
});
