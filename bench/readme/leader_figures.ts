/**
 * Calculates the limits of a cluster from the results of bench/leader.bench.ts.
 * @module
 */
import { tableOf } from "../harness.ts";
import { storedResult } from "./parts.ts";

export function leader(): string {
  const { costMs } = storedResult<{ costMs: Record<string, number> }>("leader");
  return tableOf(
    ["a file of 4 KiB", "ms of the leader's main thread", "at most a second, calculated"],
    Object.entries(costMs).map(([operation, ms]) => [
      operation,
      ms.toFixed(2),
      Number((1000 / ms).toPrecision(2)),
    ]),
  );
}
