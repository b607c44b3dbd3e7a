/**
 * Weighs one listing of a directory against lookups of its names, for client and leader. Pure.
 * @module
 */

/** Each lookup pays for so many keys of a listing. */
export const KEYS_PER_LOOKUP = 200;
/** A listing takes two requests. */
const NAMES_MIN = 3;
/** A lookup is faster than the listing of more children. */
export const AWAITED_CHILDREN_MAX = 5000;
/** After a listing that was too slow to be of use, none is made for so many times as long. */
export const SLOW_BACKOFF = 20;

/** The number of names in use from which a directory is renewed by a listing. */
export function renewalThresholdOf(childCount: number): number {
  return Math.max(NAMES_MIN, childCount / KEYS_PER_LOOKUP);
}
