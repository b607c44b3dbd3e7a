/**
 * Measures all that the README shows or refers to. After each part, its figures are written into
 * README.md and docs/performance.md. A part that cannot finish keeps its former result; one that
 * misses a target is published.
 *
 * `--only=A,B` selects among the parts of readme/parts.ts. The first run also installs their tools.
 * Needs root, FUSE, iproute2, nftables, Go, a JDK, Maven, Python, micromamba and SeaweedFS.
 * @module
 */
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { cpus } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { chosen } from "./harness.ts";
import { writeFigures } from "./readme/figures.ts";
import { PART_NAMES, PARTS, type Part, resultPath } from "./readme/parts.ts";

/** Unlike the load average, this does not include the part before. */
async function busyPercent(): Promise<number> {
  const idleMs = () => cpus().reduce((sum, { times }) => sum + times.idle, 0) / cpus().length;
  const [beforeMs, begunMs] = [idleMs(), performance.now()];
  await sleep(2000);
  return Math.max(0, Math.round(100 * (1 - (idleMs() - beforeMs) / (performance.now() - begunMs))));
}

async function measure(part: Part): Promise<boolean> {
  const { minutes, words } = PARTS[part];
  const stored = () => readFileSync(resultPath(part), "utf8");
  const former = stored();
  spawnSync("sync");
  const busyPercentBefore = await busyPercent();
  console.log(
    `\n${part}: about ${minutes} min; other work takes ${busyPercentBefore} % of the CPU`,
  );
  const { status } = spawnSync(
    process.execPath,
    ["scripts/bench.mjs", ...words, `--save=readme/${part}`],
    { stdio: "inherit" },
  );
  if (stored() === former) return false;
  const result = { ...JSON.parse(stored()), busyPercentBefore };
  writeFileSync(resultPath(part), `${JSON.stringify(result, null, 2)}\n`);
  writeFigures();
  return status === 0;
}

const failed: Part[] = [];
for (const part of chosen("only", PART_NAMES)) if (!(await measure(part))) failed.push(part);
if (failed.length > 0) {
  console.error(`\nFailed, or missed a target. Repeat: npm run bench -- readme --only=${failed}`);
  process.exitCode = 1;
}
