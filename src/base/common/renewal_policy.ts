/**
 * Decides when a cached directory is renewed as a whole, which may cost a listing in its store.
 * Clients apply it to their leases, and the leader to its listings. Pure.
 * @module
 */

/** Each name in use pays for so many keys of a listing. */
export const KEYS_PER_LOOKUP = 200;
/** A leased page costs the leader about as much as so many lookups or recalls. */
export const CALLS_PER_PAGE = 64;
/** A listing takes two requests. */
const NAMES_MIN = 3;
/** A lookup is faster than the listing of more children. */
export const AWAITED_CHILDREN_MAX = 5000;
/** The share of its time that is left at a renewal. The leader lists nothing in the first half. */
const AHEAD_SHARE = { min: 0.1, max: 0.4 };
/** A busy leader's time for one key of a listing that it need not parse. */
const MS_PER_CHILD = 0.012;
/** After renewals that were of no use, none is made for a multiple of the last one's time. */
const BACKOFF = { factor: 20, minMs: 5000 };

export class RenewalPolicy {
  /** In use since the last renewal; no more than pay for the next one. */
  readonly names = new Set<string>();
  childCount = 0;
  #tookMs = 0;
  #uselessCount = 0;
  #pausedUntilMs = -Infinity;

  get isPaid(): boolean {
    return this.names.size >= Math.max(NAMES_MIN, this.childCount / KEYS_PER_LOOKUP);
  }

  noteUse(name: string): void {
    if (!this.isPaid) this.names.add(name);
  }

  isDue(nowMs: number, endMs: number, durationMs: number): boolean {
    const expectedMs = Math.max(MS_PER_CHILD * this.childCount, 1.5 * this.#tookMs);
    const { min, max } = AHEAD_SHARE;
    const aheadMs = Math.min(max * durationMs, Math.max(min * durationMs, expectedMs));
    return this.isPaid && nowMs >= Math.max(endMs - aheadMs, this.#pausedUntilMs);
  }

  /** One that has expired on arrival is repeated once, since digests may now make it faster. */
  noteRenewal(begunMs: number, nowMs: number, endMs: number): void {
    this.names.clear();
    this.#tookMs = nowMs - begunMs;
    this.#uselessCount = nowMs < endMs ? 0 : this.#uselessCount + 1;
    if (this.#uselessCount > 1)
      this.#pausedUntilMs = nowMs + Math.max(BACKOFF.minMs, BACKOFF.factor * this.#tookMs);
  }
}
