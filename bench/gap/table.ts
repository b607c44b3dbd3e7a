/**
 * The table of fault × client.
 * @module
 */
import { percentile } from "../harness.ts";
import { type Cell, FAULTS } from "./trials.ts";

const rowOf = ({ system, client }: Cell) => `${system}: ${client}`;

function textOf({ trials, capMs }: Cell): string {
  const waitsMs = trials.map(({ longestMs }) => longestMs ?? Infinity);
  const [median, longest] = [0.5, 1]
    .map((share) => percentile(waitsMs, share))
    .map((ms) => (ms === Infinity ? `>${capMs / 1000}` : (ms / 1000).toFixed(2)));
  const failed = trials.flatMap(({ failures }) => failures).length;
  return `${median} / ${longest} (${trials.length})${failed > 0 ? `, ${failed} failed` : ""}`;
}

export function printTable(cells: readonly Cell[]): void {
  const print = (...texts: string[]) =>
    console.log(
      texts
        .map((text) => text.padEnd(28))
        .join(" ")
        .trimEnd(),
    );
  console.log("\nLongest wait of a call in seconds: median / worst (trials)");
  print("", ...FAULTS);
  for (const row of new Set(cells.map(rowOf))) {
    const found = FAULTS.map((fault) =>
      cells.find((one) => rowOf(one) === row && one.fault === fault),
    );
    print(row, ...found.map((cell) => (cell === undefined ? "-" : textOf(cell))));
  }
}
