/**
 * One open(2) of a file, which all copies of its descriptor share.
 * @module
 */

import type { FuseError } from "../kernel/errno.ts";
import type { Opener, OpenFile } from "./open_file.ts";

export type Handle = Opener & {
  readonly number: number;
  readonly file: OpenFile;
  /** The thread that has opened it. */
  readonly pid: number;
  readonly writes: boolean;
  /** It bypasses the page cache, which would split an append between two commits. */
  readonly isDirect: boolean;
  /** It was opened with O_EXCL, so the file's name may be a lock. */
  readonly isExclusive: boolean;
  /** The kernel has released it, and its commit or unlock is under way. */
  isReleased: boolean;
  /** The request for which the mount itself has opened it: a truncation by path. */
  request?: number | undefined;
  /** Since its last close or sync. "opened": the open itself has created or emptied the file. */
  change: "none" | "opened" | "mapped" | "written";
  /**
   * A failed commit that it has yet to report. After the loss of a whole version it stays, since
   * further writes would go into the old one.
   */
  failure: { readonly error: FuseError; readonly isFinal: boolean } | null;
};

/** Its reads must fail too, or they would silently return what it has overwritten. */
export function hasLostWrites({ failure }: Handle): boolean {
  return failure?.isFinal === true && failure.error.code === "EIO";
}

export function reportFailure(handle: Handle): void {
  const { failure } = handle;
  if (failure === null) return;
  if (!failure.isFinal) handle.failure = null;
  throw failure.error;
}
