/**
 * The health report in `info report` and `doctor`.
 * @module
 */

import { isRockpoolError } from "../../../base/common/errors.ts";
import { formatSize } from "../../../base/common/units.ts";
import { visible } from "../../../base/common/visible.ts";
import {
  type HealthReport,
  hitRateOf,
  type StoreHealth,
} from "../../../base/telemetry/health_report.ts";
import type { FileSystem } from "../../../client/file_system.ts";

/** Null for users who are no administrators, and with masters that make no such report. */
export async function healthIfOffered(files: FileSystem): Promise<HealthReport | null> {
  try {
    return await files.admin.health();
  } catch (error) {
    if (isRockpoolError(error, "PERMISSION_DENIED")) return null;
    throw error;
  }
}

const NAMED_SHOWN_MAX = 5;

const indented = (lines: readonly string[]) => lines.map((line) => `    ${line}`);

function section(title: string, lines: readonly string[]): readonly string[] {
  return lines.length === 0 ? [`${title}: none`] : [`${title}:`, ...indented(lines)];
}

export function problemLines({ problems }: HealthReport): readonly string[] {
  return problems.flatMap(({ severity, text, remedy, details = [], paths = [] }) => {
    const named = [...details, ...paths];
    const shown = named.slice(0, NAMED_SHOWN_MAX).map((line) => `  - ${visible(line)}`);
    if (named.length > shown.length) shown.push("  - more: `rockpool info report --format json`");
    return [`${severity.toUpperCase()}: ${visible(text)}`, ...indented([remedy, ...shown])];
  });
}

function storeLine({ path, ufsUri, state, requests, errors, latencyMs }: StoreHealth): string {
  const latency = latencyMs === null ? "" : `, latency ${latencyMs.toFixed(1)} ms`;
  return visible(`${path} (${ufsUri}): ${state}, ${requests} requests, ${errors} errors${latency}`);
}

export function healthLines(report: HealthReport): readonly string[] {
  const { cache, backlog, stores, hotDirectories } = report;
  const hitRate = hitRateOf(cache);
  const waiting = `${backlog.fileCount} files, ${formatSize(backlog.bytes)}, oldest ${Math.round(backlog.oldestAgeMs / 1000)} s`;
  return section("Health (sums of the last hour)", [
    ...section("Problems", problemLines(report)),
    `Cache Hit Rate: ${hitRate === null ? "no reads" : `${(100 * hitRate).toFixed(1)}%`}`,
    `Saved By The Cache: ${formatSize(cache.hitBytes)}, ${cache.savedRequests} requests`,
    `Persist Backlog: ${backlog.fileCount === 0 ? "none" : waiting}`,
    ...section("Stores", stores.map(storeLine)),
    ...section(
      "Hottest Directories",
      hotDirectories.map(({ path, readBytes }) => `${visible(path)}: ${formatSize(readBytes)}`),
    ),
  ]);
}
