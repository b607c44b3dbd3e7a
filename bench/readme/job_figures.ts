/**
 * Renders the results of whole jobs: training, Spark, and reads by several hosts.
 * @module
 */
import assert from "node:assert/strict";
import { figure, tableOf, tenths } from "../harness.ts";
import { storedResult } from "./parts.ts";

export type Cost = { readonly seconds: number; readonly requests: number };
export const STEPS = ["whole job", "first epoch", "later epoch", "checkpoint"] as const;
export type TrainingRow = Cost & { readonly route: string; readonly step: (typeof STEPS)[number] };
type FleetRow = [read: string, seconds: number, copies: number];

export const costText = (cost: Cost) =>
  `${tenths(cost.seconds)} s, ${figure(cost.requests)} requests`;

function trainingCosts(step: TrainingRow["step"]): string[] {
  const { rows } = storedResult<{ rows: TrainingRow[] }>("training");
  return ["rockpool-mount", "direct"].map((route) =>
    costText(
      rows.find((row) => row.route === route && row.step === step) ??
        assert.fail(`The result lacks "${step}" of ${route}`),
    ),
  );
}

function sparkCost(route: string): string {
  const { rows } = storedResult<{ rows: (Cost & { route: string })[] }>("spark");
  return costText(
    rows.find((row) => row.route === route) ?? assert.fail(`The result lacks "${route}"`),
  );
}

function fleetRead(read: string) {
  const { rows } = storedResult<{ rows: FleetRow[] }>("fleet");
  const [, seconds, copies] =
    rows.find(([name]) => name === read) ?? assert.fail(`The result lacks "${read}"`);
  return { seconds: tenths(seconds), copies };
}

export function jobs(): string {
  const [cold, loaded, direct] = [
    "cold model, mount",
    "loaded model, mount",
    "cold model, no cache",
  ]
    .map(fleetRead)
    .map(({ seconds, copies }) => `${seconds} s, fetches ${tenths(copies)} × the file`);
  return tableOf(
    ["whole job", "Rockpool", "the bucket alone"],
    [
      ["PyTorch: three epochs of 10,000 files, with checkpoints", ...trainingCosts("whole job")],
      ["… its first epoch", ...trainingCosts("first epoch")],
      ["Spark writes 100 Parquet files", sparkCost("rockpool"), sparkCost("magic")],
      ["… with write-back", sparkCost("write-back"), sparkCost("magic")],
      ["eight hosts on 8 MB/s links read the same 64 MiB file, cold", `${cold}`, `${direct}`],
      ["… after `fs load`", `${loaded}`, `${direct}`],
    ],
  );
}

export const training = () =>
  tableOf(
    ["", "Rockpool", "no cache"],
    STEPS.map((step) => [step, ...trainingCosts(step)]),
  );

export const spark = () =>
  tableOf(
    ["route", "job"],
    [
      ["Rockpool", sparkCost("rockpool")],
      ["Rockpool with write-back", sparkCost("write-back")],
      ["Rockpool with negative caching", sparkCost("negative-cache")],
      ["`s3a://`, magic committer", sparkCost("magic")],
      ["local disk", sparkCost("disk")],
    ],
  );

export function fanOut(): string {
  const rows = ["no cache", "mount", "S3 API", "library", "Java"].map((route) => {
    const { seconds, copies } = fleetRead(`cold model, ${route}`);
    const loaded = route === "no cache" ? "–" : fleetRead(`loaded model, ${route}`).seconds;
    return [route, seconds, loaded, tenths(copies)];
  });
  return tableOf(
    ["all hosts read one model", "cold, s", "after `fs load`, s", "copies from the bucket, cold"],
    rows,
  );
}

export function pooling(): string {
  const rows = ["70 %", "150 %"].map((size) => {
    const read = (epoch: number, route: string) => fleetRead(`${size}, epoch ${epoch}, ${route}`);
    const times = [1, 3].flatMap((epoch) => [read(epoch, "library"), read(epoch, "no cache")]);
    const missed = Math.round(100 * read(3, "library").copies);
    return [size, ...times.map(({ seconds }) => seconds), `${missed} %`];
  });
  const epochs = [1, 3].flatMap((epoch) => [`epoch ${epoch}, s`, "without a cache"]);
  return tableOf(["dataset ÷ all caches", ...epochs, "from the bucket in epoch 3"], rows);
}
