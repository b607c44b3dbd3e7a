/**
 * Pauses between attempts, each twice as long as the one before. Pure.
 * @module
 */

/** The pause after this many failures (from 1), from `minMs` up to `maxMs`. */
export function backoffMs(
  failures: number,
  { minMs, maxMs }: { readonly minMs: number; readonly maxMs: number },
): number {
  return Math.min(maxMs, minMs * 2 ** Math.max(0, failures - 1));
}

/**
 * Varies a pause between 0.5 and 1.5 times its length, so that clients that failed together do not
 * retry together. @param chance u32
 */
export function jittered(pauseMs: number, chance: number): number {
  return pauseMs * (0.5 + chance / 2 ** 32);
}
