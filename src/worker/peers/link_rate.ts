/**
 * Estimates the rate of the link to peers. Pure.
 *
 * On a slow link that is the recent rate. On a fast one, the CPU limits the rate, and the more so
 * the shorter the chunks are. So a fast link is remembered by its peak, also across pauses.
 * @module
 */

/** The rate is averaged over about this time. */
const RATE_MS = 250;
/** A peak is forgotten in about this time. */
const PEAK_MS = 30_000;
/** More than 1 Gbit/s. */
const FAST_BYTES_PER_MS = 140_000;

export class LinkRate {
  #recentBytesPerMs = 0;
  #peakBytesPerMs = 0;
  #atMs = 0;

  note(bytes: number, nowMs: number): void {
    const passedMs = nowMs - this.#atMs;
    this.#recentBytesPerMs =
      this.#recentBytesPerMs * Math.exp(-passedMs / RATE_MS) + bytes / RATE_MS;
    const formerPeak = this.#peakBytesPerMs * Math.exp(-passedMs / PEAK_MS);
    this.#peakBytesPerMs = Math.max(formerPeak, this.#recentBytesPerMs);
    this.#atMs = nowMs;
  }

  /** Forgets the peak, since a chunk took too long. */
  noteStall(): void {
    this.#peakBytesPerMs = 0;
  }

  /** The rate over the last RATE_MS, which falls in a pause. */
  recentBytesPerMs(nowMs: number): number {
    this.note(0, nowMs);
    return this.#recentBytesPerMs;
  }

  /** The peak rate of a fast link, or the recent rate of a slow one. */
  bytesPerMs(nowMs: number): number {
    this.note(0, nowMs);
    const isFast = this.#peakBytesPerMs >= FAST_BYTES_PER_MS;
    return isFast ? this.#peakBytesPerMs : this.#recentBytesPerMs;
  }
}
