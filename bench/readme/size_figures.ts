/**
 * Renders the results of the long benches: a large dataset, and many workers.
 * @module
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { figure, tableOf, tenths } from "../harness.ts";

type Step = Record<"cpuMsPerFile" | "callsPer100" | "requestsPer100" | "mountPeakMb", number> & {
  step: string;
};
type Phase = {
  phase: string;
  seconds: number;
  "memory, MB": number;
  "mkdir p50 / p99 / max, ms": string;
};

const rowsOf = <Row>(name: string): Row[] =>
  JSON.parse(readFileSync(`bench/results/${name}.json`, "utf8")).rows;

export function datasets(): string {
  const runs = { "10,000 files": "10000_in_10", "a million files": "1000000_in_1000" };
  const columns = {
    cpuMsPerFile: "CPU for a file, ms",
    callsPer100: "calls for 100 files",
    requestsPer100: "requests for 100 files",
    mountPeakMb: "peak of the mount, MB",
  } as const;
  const rows = Object.entries(runs).map(([size, name]) => {
    const epochs = rowsOf<Step>(`dataset_${name}`).filter(({ step }) => step.endsWith("epoch"));
    const keys = Object.keys(columns) as (keyof typeof columns)[];
    return [size, ...keys.map((key) => epochs.map((epoch) => tenths(epoch[key])).join(" / "))];
  });
  return tableOf(["cold / cached", ...Object.values(columns)], rows);
}

export function workers(): string {
  const rows = [100, 1000].map((count) => {
    const row =
      rowsOf<Phase>(`scale_${count}x50000`).find(({ phase }) => phase === "all register") ??
      assert.fail("The result lacks the registration");
    const longestMs = Number(row["mkdir p50 / p99 / max, ms"].split(" / ")[2]?.replaceAll(",", ""));
    return [
      count,
      `${Math.round(row.seconds)} s`,
      `${figure(row["memory, MB"])} MB`,
      `${figure(Math.round(longestMs))} ms`,
    ];
  });
  const head = ["workers", "registration", "memory of the leader", "longest `mkdir` meanwhile"];
  return tableOf(head, rows);
}
