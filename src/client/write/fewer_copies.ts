/**
 * Warns of files that were completed with fewer copies than wanted.
 *
 * Node's warnings reach standard error in every program, and `process.on("warning")`.
 * @module
 */
import { visible } from "../../base/common/visible.ts";

const WARN_EVERY_MS = 60_000;

/** The time of the last warning, which all clients of the process share. */
let warnedMs = Number.NEGATIVE_INFINITY;

export function warnOfFewerCopies(path: string, count: number, wantedCount: number): void {
  const nowMs = performance.now();
  if (nowMs - warnedMs < WARN_EVERY_MS) return;
  warnedMs = nowMs;
  process.emitWarning(
    `A block of ${visible(path)} was written with ${count} of ${wantedCount} copies: too few workers answer and have room (\`fsadmin report capacity\` shows them)`,
    { code: "ROCKPOOL_FEWER_COPIES" },
  );
}
