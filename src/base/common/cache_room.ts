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
