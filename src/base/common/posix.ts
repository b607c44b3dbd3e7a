/**
 * POSIX attributes beyond those of Alluxio's protocol, shared by masters and clients. Pure.
 * @module
 */

export const SETUID = 0o4000;
export const SETGID = 0o2000;
export const STICKY = 0o1000;
export const SPECIAL_BITS = SETUID | SETGID | STICKY;

/** Linux's PATH_MAX, without the terminating NUL. */
export const LINK_TARGET_BYTES_MAX = 4095;

/** Types that consist of metadata only. */
export type SpecialType = "fifo" | "socket" | "characterDevice" | "blockDevice";
export type FileType = "file" | "directory" | "symlink" | SpecialType;

/** `seconds` count from 1970 and may be negative; `nanoseconds` are never negative. */
export type Instant = { readonly seconds: number; readonly nanoseconds: number };

export type PosixFacts = {
  readonly type: FileType;
  /** Null unless it is a symbolic link. */
  readonly linkTarget: Uint8Array | null;
  /** Device number of a device node; otherwise 0. */
  readonly device: number;
  /** Number of names. 1 for directories, whose subdirectories may not be loaded yet. */
  readonly linkCount: number;
  /** The setuid, setgid and sticky bits, at their places in a mode. */
  readonly specialBits: number;
  /** Reads do not update it. */
  readonly atime: Instant;
  /** Unlike `modifiedMs`, programs can set it, and a rename leaves it. */
  readonly mtime: Instant;
  readonly ctime: Instant;
};

export const ATTRIBUTE_NAMES = ["mode", "owner", "group", "atime", "mtime"] as const;
export type AttributeName = (typeof ATTRIBUTE_NAMES)[number];
/** When each attribute was set, by the leader's clock. */
export type AttributeTimes = Readonly<Record<AttributeName, number>>;
export const NEVER_SET: AttributeTimes = { mode: 0, owner: 0, group: 0, atime: 0, mtime: 0 };

/** Attributes that are left out do not change. "now" is the time of the masters. */
export type PosixAttributes = {
  /** Up to 0o7777. */
  readonly mode?: number | undefined;
  readonly owner?: string | undefined;
  readonly group?: string | undefined;
  readonly atime?: Instant | "now" | undefined;
  readonly mtime?: Instant | "now" | undefined;
  /** For changes that the writer of a new file has deferred: later ones stay. */
  readonly madeMs?: AttributeTimes | undefined;
};

/** The same with fixed times. */
export type NewAttributes = Omit<PosixAttributes, "atime" | "mtime"> & {
  readonly atime?: Instant | undefined;
  readonly mtime?: Instant | undefined;
};

/** The bits that would run a changed program with the rights of its owner or group. */
export function privilegesOf(mode: number): number {
  const isGroupExecutable = (mode & 0o010) !== 0;
  return isGroupExecutable ? SETUID | SETGID : SETUID;
}

export function instantOf(ms: number): Instant {
  const seconds = Math.floor(ms / 1000);
  return { seconds, nanoseconds: Math.round((ms - seconds * 1000) * 1e6) };
}

/** The facts of a file or directory that has no others than Alluxio's. */
export function plainFacts(
  isDirectory: boolean,
  modifiedMs: number,
  accessedMs: number,
): PosixFacts {
  const mtime = instantOf(modifiedMs);
  return {
    type: isDirectory ? "directory" : "file",
    linkTarget: null,
    device: 0,
    linkCount: 1,
    specialBits: 0,
    atime: accessedMs === 0 ? mtime : instantOf(accessedMs),
    mtime,
    ctime: mtime,
  };
}
