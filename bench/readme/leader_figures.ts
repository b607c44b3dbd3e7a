/**
 * Calculates the limits of a cluster from the results of bench/leader.bench.ts.
 * @module
 */
import { readFileSync } from "node:fs";
import { tableOf } from "../harness.ts";

export function leader(): string {
  const costMs: Record<string, number> = JSON.parse(
    readFileSync("bench/results/leader.json", "utf8"),
  ).costMs;
  return tableOf(
    ["a file of 4 KiB", "ms of the leader's main thread", "at most a second, calculated"],
    Object.entries(costMs).map(([operation, ms]) => [
      operation,
      ms.toFixed(2),
      Number((1000 / ms).toPrecision(2)),
    ]),
  );
}
