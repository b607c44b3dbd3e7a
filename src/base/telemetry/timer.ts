/**
 * Statistics about durations for dashboards: count, maximum, quantiles, and recent rates.
 *
 * Only the newest durations are kept, so a scrape shows the current state. Recording one takes two
 * writes to memory.
 * @module
 */

/** Enough for a stable 99.9th percentile; takes 8 KiB. */
const SAMPLES = 1024;
const MINUTE_S = 60;

export type TimerReading = {
  /** Count since the process started. */
  readonly count: number;
  /** The newest durations, in any order. */
  readonly samplesMs: readonly number[];
};

export type TimerStatistics = {
  readonly max: number;
  readonly min: number;
  readonly mean: number;
  readonly stddev: number;
  readonly p50: number;
  readonly p75: number;
  readonly p95: number;
  readonly p98: number;
  readonly p99: number;
  readonly p999: number;
};

export class Timer {
  #count = 0;
  readonly #ring: Float64Array;

  /** @param samples number of durations to keep */
  constructor(samples = SAMPLES) {
    this.#ring = new Float64Array(samples);
  }

  record(tookMs: number): void {
    this.#ring[this.#count % this.#ring.length] = tookMs;
    this.#count += 1;
  }

  read(): TimerReading {
    const samplesMs = [...this.#ring.subarray(0, Math.min(this.#count, this.#ring.length))];
    return { count: this.#count, samplesMs };
  }
}

/** The nearest-rank percentile of sorted values; 0 when there are none. */
export function percentile(sorted: readonly number[], share: number): number {
  return sorted[Math.max(0, Math.ceil(share * sorted.length) - 1)] ?? 0;
}

/** Statistics in seconds, the unit of Prometheus. */
export function statisticsOf(samplesMs: readonly number[]): TimerStatistics {
  const sorted = samplesMs.map((ms) => ms / 1000).sort((a, b) => a - b);
  const count = Math.max(1, sorted.length);
  const mean = sorted.reduce((sum, value) => sum + value, 0) / count;
  const variance = sorted.reduce((sum, value) => sum + (value - mean) ** 2, 0) / count;
  return {
    max: sorted.at(-1) ?? 0,
    min: sorted[0] ?? 0,
    mean,
    stddev: Math.sqrt(variance),
    p50: percentile(sorted, 0.5),
    p75: percentile(sorted, 0.75),
    p95: percentile(sorted, 0.95),
    p98: percentile(sorted, 0.98),
    p99: percentile(sorted, 0.99),
    p999: percentile(sorted, 0.999),
  };
}

/**
 * Moving averages of events per second over 1, 5 and 15 minutes. They are updated with the total
 * count at each scrape.
 */
export class Rates {
  readonly #startedMs: number;
  #seenMs: number;
  #seenCount = 0;
  readonly #minutes = [1, 5, 15] as const;
  readonly #rates: number[] = [];

  constructor(nowMs: number) {
    this.#startedMs = nowMs;
    this.#seenMs = nowMs;
  }

  read(count: number, nowMs: number): { mean: number; m1: number; m5: number; m15: number } {
    const elapsedS = (nowMs - this.#seenMs) / 1000;
    if (elapsedS > 0) {
      const newest = Math.max(0, count - this.#seenCount) / elapsedS;
      for (const [at, minutes] of this.#minutes.entries()) {
        const before = this.#rates[at];
        const share = 1 - Math.exp(-elapsedS / (minutes * MINUTE_S));
        this.#rates[at] = before === undefined ? newest : before + share * (newest - before);
      }
      this.#seenMs = nowMs;
      this.#seenCount = count;
    }
    const [m1 = 0, m5 = 0, m15 = 0] = this.#rates;
    const upS = (nowMs - this.#startedMs) / 1000;
    return { mean: upS > 0 ? count / upS : 0, m1, m5, m15 };
  }
}
