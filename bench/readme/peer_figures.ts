/**
 * Renders the results of cold reads and small files, beside the bucket and other systems.
 * @module
 */
import assert from "node:assert/strict";
import { figure, tableOf, tenths } from "../harness.ts";
import { type Cost, costText } from "./job_figures.ts";
import { storedResult } from "./parts.ts";

type Pass = Cost & { readonly fetchedPerRead: number };
type ColdRow = { system: string; work: string; cold: Pass; warm: Pass };
type Rates = { figures: Record<string, number> };

const WORKS = {
  large: "read 512 MiB",
  footers: "footer and 1 MiB of 24 files of 128 MiB",
  tree: "list 300 folders, 3,000 files",
};

function readsOf(part: "cold" | "alluxio", systems: readonly string[], work: string): ColdRow[] {
  const { rows } = storedResult<{ rows: ColdRow[] }>(part);
  return systems.map(
    (system) =>
      rows.find((row) => row.system === system && row.work === work) ??
      assert.fail(`The result lacks "${work}" of ${system}`),
  );
}

export function cold(): string {
  const rows = Object.entries(WORKS).map(([work, name]) => [
    name,
    ...readsOf("cold", ["rockpool-mount", "rclone-mount", "direct"], work).map(
      ({ cold, warm }) => `${figure(cold.seconds)} / ${figure(warm.seconds)} (${cold.requests})`,
    ),
  ]);
  const systems = ["Rockpool, mount", "rclone mount", "PyArrow, direct"];
  return tableOf(["seconds, cold / warm (requests, cold)", ...systems], rows);
}

/** By Alluxio's Java client: from Rockpool, and from Alluxio. */
export const javaColdReads = (work: string) =>
  readsOf("alluxio", ["rockpool-java", "alluxio-java"], work).map((row) => row.cold);

export function alluxio(): string {
  const rows = Object.entries(WORKS).map(([work, name]) => [
    name,
    ...javaColdReads(work).map(costText),
  ]);
  const fetched = javaColdReads("footers").map((pass) => tenths(pass.fetchedPerRead));
  return tableOf(
    ["nothing is cached", "Rockpool", "Alluxio 2.9.4"],
    rows.toSpliced(2, 0, ["… bytes fetched ÷ read", ...fetched]),
  );
}

export function smallFiles(): string {
  const { s3, mount } = storedResult<Record<"s3" | "mount", Rates[]>>("small_files");
  const systems = ["Rockpool", "Rockpool, write-back", "SeaweedFS", "versitygw, rclone"];
  const ways = ["written by S3", "read by S3", "written on a mount", "read on a mount"];
  return tableOf(
    ["files of 4 KiB a second", ...systems],
    [...s3, ...mount].map(({ figures }, at) => [
      ways[at] ?? assert.fail("The result has an unknown row"),
      ...systems.map((system) => figures[system] ?? assert.fail(`The result lacks ${system}`)),
    ]),
  );
}
