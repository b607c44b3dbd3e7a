/**
 * Load jobs: their rows in the journaled state, and their progress reports. Pure.
 *
 * The path identifies a job. Its row is written when the job begins, is changed or ends. Only the
 * leader knows its progress; a new leader counts again, and finds the blocks that are loaded in the
 * workers' reports.
 *
 * ```
 * f6 id (ASCII)                → u8 version (1), then the fields of {@link loadJob} in their order
 * ```
 * Jobs belong to this cluster, so they are not part of backups and digests. Builds that do not know
 * load jobs ignore the table.
 * @module
 */
import {
  bool,
  list,
  nullable,
  oneOf,
  row,
  struct,
  text,
  uint,
  type ValueOf,
} from "../../base/common/codec.ts";
import { formatSize } from "../../base/common/units.ts";
import { visible } from "../../base/common/visible.ts";

const counts = struct({
  files: uint,
  bytesLoaded: uint,
  /** Total size of the blocks found so far that no worker had. */
  bytesWanted: uint,
  blocks: uint,
  blocksFailed: uint,
  filesFailed: uint,
  /** Some of the failed files, each with the error of its first failed block. */
  failures: list(struct({ path: text, reason: text })),
});
export type LoadCounts = ValueOf<typeof counts>;
export const NO_COUNTS: LoadCounts = {
  files: 0,
  bytesLoaded: 0,
  bytesWanted: 0,
  blocks: 0,
  blocksFailed: 0,
  filesFailed: 0,
  failures: [],
};

export const loadJob = struct({
  id: text,
  path: text,
  user: text,
  groups: list(text),
  isSuperuser: bool,
  /** Limit for each worker; null: none. */
  bytesPerSecond: nullable(uint),
  /** After loading, searches for missing blocks again, and loads those. */
  isVerified: bool,
  /** Leaves the total size out of reports, as Alluxio does for such jobs. */
  isPartialListing: bool,
  state: oneOf("RUNNING", "VERIFYING", "STOPPED", "SUCCEEDED", "FAILED"),
  startedMs: uint,
  /** 0 while the job is active. */
  endedMs: uint,
  /** Why the job failed; "" when it did not. */
  reason: text,
  counts,
});
export type LoadJob = ValueOf<typeof loadJob>;

const TABLE = 0xf6;
/** Key range of all jobs. */
export const LOAD_JOB_KEYS = { start: Uint8Array.of(TABLE), end: Uint8Array.of(TABLE + 1) };
export function loadJobKey(id: string): Uint8Array {
  return Uint8Array.of(TABLE, ...new TextEncoder().encode(id));
}

export const loadJobRow = row(loadJob);

export function isActive({ state }: Pick<LoadJob, "state">): boolean {
  return state === "RUNNING" || state === "VERIFYING";
}

export type ReportOptions = { readonly format: "TEXT" | "JSON"; readonly isVerbose: boolean };

/**
 * The progress report of a job in Alluxio's format, which its shell prints and scripts parse. A
 * line break in a name begins no line of the text.
 */
export function reportOf(
  job: LoadJob,
  { format, isVerbose }: ReportOptions,
  nowMs: number,
): string {
  const { state, bytesPerSecond, isVerified, isPartialListing, reason } = job;
  const { files, bytesLoaded, bytesWanted, blocks, blocksFailed, filesFailed } = job.counts;
  const seconds = Math.floor(((job.endedMs || nowMs) - job.startedMs) / 1000);
  const perSecond = seconds > 0 ? Math.floor(bytesLoaded / seconds) : null;
  const failedPercent = blocks === 0 ? 0 : (100 * blocksFailed) / blocks;
  const failures = isVerbose ? job.counts.failures : [];
  if (format === "JSON")
    return JSON.stringify({
      mVerbose: isVerbose,
      mJobState: state,
      mBandwidth: bytesPerSecond ?? undefined,
      mVerificationEnabled: isVerified,
      mProcessedFileCount: files,
      mLoadedByteCount: bytesLoaded,
      mTotalByteCount: isPartialListing ? undefined : bytesWanted,
      mThroughput: perSecond ?? undefined,
      mFailurePercentage: failedPercent,
      mFailureReason: reason === "" ? undefined : reason,
      mFailedFileCount: filesFailed,
      mFailedFilesWithReasons: Object.fromEntries(failures.map((one) => [one.path, one.reason])),
    });
  const lines = [
    `Settings:\tbandwidth: ${bytesPerSecond ?? "unlimited"}\tverify: ${isVerified}`,
    `Job State: ${state}${reason === "" ? "" : ` (${reason})`}`,
    `Files Processed: ${files}`,
    `Bytes Loaded: ${formatSize(bytesLoaded)}${isPartialListing ? "" : ` out of ${formatSize(bytesWanted)}`}`,
    ...(perSecond === null ? [] : [`Throughput: ${formatSize(perSecond)}/s`]),
    `Block load failure rate: ${failedPercent.toFixed(2)}%`,
    `Files Failed: ${filesFailed}`,
    ...failures.map((one) => `\t${visible(one.path)}: ${visible(one.reason)}`),
  ];
  return lines.map((line) => `\t${line}\n`).join("");
}
