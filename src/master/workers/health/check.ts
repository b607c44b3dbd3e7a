/**
 * The state of one health check of one worker. Pure.
 *
 *     healthy ──suspected, and due──▶ probing ──passes──▶ healthy, due after a backoff
 *                                      ▲   └────fails───▶ faulty
 *                                      └───────due──────────┘
 *
 * A fault lasts twice as long each time that it comes back soon.
 * @module
 */

const PASS_BACKOFF = { firstMs: 1000, maxMs: 30_000 };
const FAULT_BACKOFF = { firstMs: 10_000, maxMs: 300_000 };
const RECHECK_MS = 5000;

export type Fault = { readonly text: string; readonly sinceMs: number };

const delayMs = (count: number, { firstMs, maxMs }: typeof PASS_BACKOFF) =>
  Math.min(maxMs, firstMs * 2 ** count);

export class Check {
  #fault: Fault | null = null;
  #dueMs = -Infinity;
  #passCount = 0;
  #faultCount = 0;
  #recoveredMs = -Infinity;

  get fault(): Fault | null {
    return this.#fault;
  }

  isDue(nowMs: number): boolean {
    return nowMs >= this.#dueMs;
  }

  /** It is not due until `end` or `abandon`. */
  begin(nowMs: number): void {
    if (nowMs - this.#dueMs > 2 * PASS_BACKOFF.firstMs) this.#passCount = 0;
    this.#dueMs = Infinity;
  }

  /** Ends a probe that has no result. */
  abandon(nowMs: number): void {
    this.#dueMs = nowMs + (this.#fault === null ? PASS_BACKOFF.firstMs : RECHECK_MS);
  }

  /** @param text describes the fault; null when there is none */
  end(nowMs: number, text: string | null): void {
    const before = this.#fault;
    this.#fault = text === null ? null : { text, sinceMs: before?.sinceMs ?? nowMs };
    if (text === null) {
      if (before !== null) [this.#recoveredMs, this.#passCount] = [nowMs, 0];
      this.#dueMs = nowMs + delayMs(this.#passCount++, PASS_BACKOFF);
    } else if (before === null) {
      if (nowMs - this.#recoveredMs > FAULT_BACKOFF.maxMs) this.#faultCount = 0;
      this.#dueMs = nowMs + delayMs(this.#faultCount++, FAULT_BACKOFF);
    } else this.#dueMs = nowMs + RECHECK_MS;
  }
}
