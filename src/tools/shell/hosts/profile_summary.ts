/**
 * Sums the records of a mount's profile by operation and by process.
 * @module
 */

import { OTHERS } from "../../../base/telemetry/activity_report.ts";
import type { ProfileGap, ProfileRecord } from "../../../front_ends/fuse/profile/records.ts";
import { formatBytes, formatMs } from "../core/live_view.ts";
import { aligned } from "../core/table.ts";

const NAMES_MAX = 100_000;
const SHOWN_MAX = 10;
const SUMMED = ["bytes", "tookMs", "leaderMs", "workersMs", "storeMs"] as const;
const HEADS = [
  "COUNT",
  "ERRORS",
  "BYTES",
  "MEAN",
  "MAX",
  "TIME",
  "LEADER",
  "WORKERS",
  "STORE",
  "OTHER",
];

class Sum {
  count = 0;
  errors = 0;
  bytes = 0;
  maxMs = 0;
  tookMs = 0;
  leaderMs = 0;
  workersMs = 0;
  storeMs = 0;
}

export function processNameOf({ program, pid }: ProfileRecord): string {
  return pid === 0 ? OTHERS : `${program}[${pid}]`;
}

function addTo(sums: Map<string, Sum>, wanted: string, record: ProfileRecord): void {
  const name = sums.size < NAMES_MAX || sums.has(wanted) ? wanted : OTHERS;
  const sum = sums.get(name) ?? new Sum();
  sums.set(name, sum);
  sum.count++;
  if (record.error !== null) sum.errors++;
  sum.maxMs = Math.max(sum.maxMs, record.tookMs);
  for (const field of SUMMED) sum[field] += record[field];
}

function ranked(sums: ReadonlyMap<string, Sum>) {
  return Array.from(sums, ([name, sum]) => ({ name, ...sum })).sort(
    (one, other) => other.tookMs - one.tookMs,
  );
}

function tableOf(head: string, sums: ReadonlyMap<string, Sum>): string[][] {
  const rows = ranked(sums)
    .slice(0, SHOWN_MAX)
    .map(({ name, count, errors, bytes, maxMs, tookMs, leaderMs, workersMs, storeMs }) => {
      const otherMs = Math.max(0, tookMs - leaderMs - workersMs - storeMs);
      const times = [tookMs / count, maxMs, tookMs, leaderMs, workersMs, storeMs, otherMs];
      return [name, String(count), String(errors), formatBytes(bytes), ...times.map(formatMs)];
    });
  return [[], [head, ...HEADS], ...rows];
}

export class ProfileSummary {
  readonly #begunMs = performance.now();
  readonly #operations = new Map<string, Sum>();
  readonly #processes = new Map<string, Sum>();
  #droppedCount = 0;

  get durationMs(): number {
    return performance.now() - this.#begunMs;
  }

  add(record: ProfileRecord | ProfileGap): void {
    if ("droppedCount" in record) this.#droppedCount += record.droppedCount;
    else {
      addTo(this.#operations, record.operation, record);
      addTo(this.#processes, processNameOf(record), record);
    }
  }

  toJSON() {
    return {
      durationMs: this.durationMs,
      droppedCount: this.#droppedCount,
      operations: ranked(this.#operations),
      processes: ranked(this.#processes),
    };
  }

  lines(): readonly string[] {
    const dropped =
      this.#droppedCount === 0 ? "" : `, without ${this.#droppedCount} dropped records`;
    const title = `Last ${formatMs(this.durationMs)}${dropped}`;
    if (this.#operations.size === 0) return [title, "No requests"];
    return [
      title,
      ...aligned([
        ...tableOf("OPERATION", this.#operations),
        ...tableOf("PROCESS", this.#processes),
      ]),
    ];
  }
}
