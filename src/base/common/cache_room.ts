/**
 * The part of a worker's cache that may be reserved. Masters refuse more, and workers keep no more.
 * @module
 */

/** Four blocks of the default size. */
const WRITERS_BYTES = 256 * 1024 * 1024;

/** Writers always keep a tenth of the capacity, and up to a quarter of a small one. */
export function reservableBytesOf(capacityBytes: number): number {
  const forWriters = Math.min(capacityBytes / 4, Math.max(capacityBytes / 10, WRITERS_BYTES));
  return Math.floor(capacityBytes - forWriters);
}

/** Directories with a share of the cache. Each search for space looks at all of them. */
export const SHARES_MAX = 256;
/** Files whose shares a worker asks for at a time: a few milliseconds of the leader's work. */
export const SHARE_FILES_MAX = 1000;
