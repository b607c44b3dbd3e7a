/**
 * Object locks (common/object_lock.ts) in requests, and those that buckets give to new objects.
 * @module
 */
import { type LockMode, lockModeOf, type ObjectLock } from "../../base/common/object_lock.ts";
import type { FileStatus } from "../../client/file_status.ts";
import { invalidArgument, S3Error } from "./errors.ts";
import type { S3Request } from "./request.ts";

const DAY_MS = 24 * 3_600_000;

export type DefaultRetention = {
  readonly mode: LockMode;
  readonly unit: "Days" | "Years";
  readonly count: number;
};

/** The retention that a bucket with locks gives to new objects; null: none. */
export type BucketLocks = { readonly retention: DefaultRetention | null };

/** Null: the text is no time. */
export function lockTimeOf(text: string): number | null {
  const ms = /^\d{4}-\d\d-\d\dT\d\d:\d\d/.test(text) ? Date.parse(text) : Number.NaN;
  return Number.isNaN(ms) ? null : ms;
}

export const missingLocks = () =>
  new S3Error("InvalidRequest", "Bucket is missing Object Lock Configuration");

const UNTIL = "x-amz-object-lock-retain-until-date";
const MODE = "x-amz-object-lock-mode";
const HOLD = "x-amz-object-lock-legal-hold";

/** @throws S3Error InvalidArgument for a time that is over */
export function requireFuture(untilMs: number, text: string, nowMs: number): void {
  if (untilMs > nowMs) return;
  throw invalidArgument(UNTIL, text, "The retain until date must be in the future!");
}

/** The lock that a request wants for its new object. @throws S3Error InvalidArgument */
export function lockOfHeaders(headers: S3Request["headers"], nowMs: number): ObjectLock {
  const [modeText, untilText, hold] = [headers.get(MODE), headers.get(UNTIL), headers.get(HOLD)];
  if (hold !== undefined && hold !== "ON" && hold !== "OFF")
    throw invalidArgument(HOLD, hold, "Legal Hold must be either of 'ON' or 'OFF'");
  const isHeld = hold === undefined ? null : hold === "ON";
  if (modeText === undefined && untilText === undefined) return { retention: null, isHeld };
  if (modeText === undefined || untilText === undefined)
    throw invalidArgument(
      modeText === undefined ? MODE : UNTIL,
      "",
      `${UNTIL} and ${MODE} must both be supplied.`,
    );
  const untilMs = lockTimeOf(untilText);
  if (untilMs === null)
    throw invalidArgument(
      UNTIL,
      untilText,
      "The retain until date must be provided in ISO 8601 format",
    );
  requireFuture(untilMs, untilText, nowMs);
  const mode = lockModeOf(modeText);
  if (mode === null) throw invalidArgument(MODE, modeText, "Unknown wormMode directive.");
  return { retention: { mode, untilMs }, isHeld };
}

export function headersOfLock({ retention, isHeld }: ObjectLock): Record<string, string> {
  return {
    ...(retention === null
      ? {}
      : { [MODE]: retention.mode, [UNTIL]: new Date(retention.untilMs).toISOString() }),
    ...(isHeld === null ? {} : { [HOLD]: isHeld ? "ON" : "OFF" }),
  };
}

/** The lock of a new object: its own retention, or else the bucket's. */
export function newLock(
  wanted: ObjectLock,
  { retention: usual }: BucketLocks,
  nowMs: number,
): ObjectLock {
  if (wanted.retention !== null || usual === null) return wanted;
  const { mode, unit, count } = usual;
  const end = new Date(nowMs + (unit === "Days" ? count * DAY_MS : 0));
  if (unit === "Years") end.setUTCFullYear(end.getUTCFullYear() + count);
  return { ...wanted, retention: { mode, untilMs: end.getTime() } };
}

/**
 * The time to live with which a file outlasts its lock.
 * @returns null when it can keep the one that it has
 */
export function ttlOutlasting(
  { retention, isHeld }: ObjectLock,
  { createdMs, ttlMs, ttlAction }: FileStatus,
): Pick<FileStatus, "ttlMs" | "ttlAction"> | null {
  if (ttlMs < 0 || ttlAction === "FREE") return null;
  if (isHeld === true) return { ttlMs: -1, ttlAction };
  if (retention === null || retention.untilMs <= createdMs + ttlMs) return null;
  return { ttlMs: retention.untilMs - createdMs, ttlAction };
}
