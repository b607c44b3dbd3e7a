/**
 * Aligns the columns of a table. Pure.
 * @module
 */
import { visible } from "../../../base/common/visible.ts";

/** @param isLeft whether a column is aligned to the left; by default only the first one is */
export function aligned(
  rows: readonly (readonly string[])[],
  isLeft = (column: number): boolean => column === 0,
): string[] {
  const cells = rows.map((row) => row.map((cell) => visible(cell)));
  const widths: number[] = [];
  for (const row of cells)
    for (const [at, { length }] of row.entries()) widths[at] = Math.max(widths[at] ?? 0, length);
  const pad = (cell: string, at: number) =>
    cell[isLeft(at) ? "padEnd" : "padStart"](widths[at] ?? 0);
  return cells.map((row) => row.map(pad).join("  ").trimEnd());
}
