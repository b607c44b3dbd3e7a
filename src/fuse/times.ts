/**
 * Times that a program has set, such as those that tar and rsync restore.
 *
 * The masters keep when a file was last changed, and let nobody set it. So the mount keeps such
 * times in the extended attribute `rockpool.times`, a JSON object:
 *
 *     v      1
 *     mtime  [seconds since 1970, nanoseconds]
 *     atime  the same
 *     of     for a directory: the masters' time of change when this was set
 *
 * A new version of a file does not inherit it. A directory stays the same when its entries change,
 * and then its attribute no longer counts. `times.test.ts` has a value that must decode for ever.
 *
 * Pure.
 * @module
 */
import type { FileStatus } from "../client/file_status.ts";
import type { Instant } from "./request.ts";

export const TIMES_ATTRIBUTE = "rockpool.times";

export type Times = { readonly modified: Instant; readonly accessed: Instant };
/** With the time of the last write or rename, which no program can set. */
export type ShownTimes = Times & { readonly changed: Instant };

export function instantOf(ms: number): Instant {
  const seconds = Math.floor(ms / 1000);
  return { seconds, nanoseconds: Math.round((ms - seconds * 1000) * 1e6) };
}

export function encodeTimes({ modified, accessed }: Times, directoryMs: number | null): Uint8Array {
  const pair = ({ seconds, nanoseconds }: Instant) => [seconds, nanoseconds];
  const of = directoryMs === null ? {} : { of: directoryMs };
  return Buffer.from(JSON.stringify({ v: 1, mtime: pair(modified), atime: pair(accessed), ...of }));
}

function instantFrom(value: unknown): Instant | null {
  if (!Array.isArray(value)) return null;
  const [seconds, nanoseconds] = value as unknown[]; // checked right below
  const isValid = Number.isSafeInteger(seconds) && Number.isSafeInteger(nanoseconds);
  return isValid ? { seconds: Number(seconds), nanoseconds: Number(nanoseconds) } : null;
}

/** Null when there are none, or none that this version understands. */
function storedTimes({ xattr, isDirectory, modifiedMs }: FileStatus): Times | null {
  const bytes = xattr.get(TIMES_ATTRIBUTE);
  if (bytes === undefined) return null;
  try {
    const value = JSON.parse(Buffer.from(bytes).toString()) as Record<string, unknown> | null;
    const modified = instantFrom(value?.["mtime"]);
    const accessed = instantFrom(value?.["atime"]);
    if (modified === null || accessed === null) return null;
    return isDirectory && value?.["of"] !== modifiedMs ? null : { modified, accessed };
  } catch (error) {
    if (error instanceof SyntaxError) return null; // another program's
    throw error;
  }
}

export function timesOf(status: FileStatus): Times {
  const { modifiedMs, accessedMs } = status;
  const masters = {
    modified: instantOf(modifiedMs),
    accessed: instantOf(accessedMs || modifiedMs),
  };
  return storedTimes(status) ?? masters;
}
