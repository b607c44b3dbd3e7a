/**
 * The format of a mount's profile file: one line of JSON for each answered request.
 * @module
 */

/** In the mount's root. It is never listed. */
export const PROFILE_NAME = ".rockpool-profile";

export type Waits = { leaderMs: number; workersMs: number; storeMs: number };

export type ProfileRecord = Readonly<Waits> & {
  readonly atMs: number;
  readonly operation: string;
  /** In the cluster. */
  readonly path: string;
  readonly uid: number;
  /** 0 for the kernel itself, and for a process that the mount cannot see. */
  readonly pid: number;
  readonly program: string;
  readonly bytes: number;
  /** Such as "ENOENT". */
  readonly error: string | null;
  readonly tookMs: number;
};

/** Stands for records that a slow reader has missed. */
export type ProfileGap = { readonly droppedCount: number };
