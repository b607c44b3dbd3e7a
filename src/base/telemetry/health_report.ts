/**
 * A master's report on whether the cache helps and whether data is at risk. The overview page,
 * `info report`, `doctor` and the metrics all show this one document.
 * @module
 */
import { type DegradedWorker, openTextOf } from "../common/worker_faults.ts";

export type Problem = {
  readonly severity: "error" | "warning";
  /** Names no file. */
  readonly text: string;
  /** Names the command to run, between backticks, unless `paths` show where to act. */
  readonly remedy: string;
  /** Messages of stores, and others that may name files. */
  readonly details?: readonly string[];
  /** Some of the files concerned. */
  readonly paths?: readonly string[];
};

export type CacheUse = {
  /** Bytes that clients read from the cache, and so not from an under store. */
  readonly hitBytes: number;
  readonly missBytes: number;
  /** Reads of cached blocks. Without the cache, each takes at least one request to a store. */
  readonly savedRequests: number;
};

/** Complete files that wait to be persisted. */
export type Backlog = {
  readonly fileCount: number;
  readonly bytes: number;
  /** Time since the oldest of them was written; 0 when there is none. */
  readonly oldestAgeMs: number;
};

/**
 * "down": the latest request failed. "degraded": another one did, in the last minute. "unknown":
 * this master has heard of no request.
 */
export type StoreState = "up" | "degraded" | "down" | "unknown";

export type StoreHealth = {
  /** The mount point. */
  readonly path: string;
  readonly ufsUri: string;
  readonly state: StoreState;
  /** The latest error, while the store is down or degraded. */
  readonly failure: string | null;
  readonly requests: number;
  readonly errors: number;
  /** Mean duration of look-ups and first reads in the last minute; null without any. */
  readonly latencyMs: number | null;
  readonly backlogFileCount: number;
};

export type HotDirectory = { readonly path: string; readonly readBytes: number };

/** Sums cover the last hour, or the time since this master's start. */
export type HealthReport = {
  /** Errors first. */
  readonly problems: readonly Problem[];
  /** Set on a standby, which does not know all problems. */
  readonly isPartial?: true;
  /** Each is among the problems, too. */
  readonly degradedWorkers?: readonly DegradedWorker[];
  readonly cache: CacheUse;
  /**
   * Requests to stores beyond one for each miss: listings, lookups, prefetches and loads. Older
   * masters leave it out.
   */
  readonly addedRequests?: number;
  readonly backlog: Backlog;
  readonly stores: readonly StoreHealth[];
  /** Hottest first. Estimated from a sample. */
  readonly hotDirectories: readonly HotDirectory[];
};

/** The activity since the point before. */
export type HistoryPoint = CacheUse & {
  readonly atMs: number;
  readonly durationMs: number;
  readonly backlogFileCount: number;
  /** By the URI of each store that had requests. */
  readonly latencyMs: Readonly<Record<string, number>>;
};

export type HealthWithHistory = HealthReport & { readonly history: readonly HistoryPoint[] };

/** The report for callers without a login. Emptied lists show that there is more. */
export function withoutNames<R extends HealthReport>(report: R): R {
  const problems = report.problems.map(({ details, paths, ...rest }) => ({
    ...rest,
    ...(details && { details: [] }),
    ...(paths && { paths: [] }),
  }));
  const stores = report.stores.map((store) => ({ ...store, failure: null }));
  const degradedWorkers = (report.degradedWorkers ?? []).map((one) => ({
    ...one,
    text: openTextOf(one),
  }));
  return { ...report, problems, stores, degradedWorkers, hotDirectories: [] };
}

/** From 0 to 1; null when nothing was read. */
export function hitRateOf({ hitBytes, missBytes }: Omit<CacheUse, "savedRequests">): number | null {
  return hitBytes + missBytes === 0 ? null : hitBytes / (hitBytes + missBytes);
}
