/**
 * Tells when calls wait longer than answers usually take. A host that has lost power or its network
 * closes no connection, so this is the first sign of its failure.
 * @module
 */

export class OverdueCalls {
  readonly #intervalMs: number;
  readonly #onOverdue: () => void;
  /** Start times of the running calls, oldest first. */
  readonly #calls = new Set<{ readonly sinceMs: number }>();
  #timer: NodeJS.Timeout | null = null;

  /** @param onOverdue called once every interval while any call is older than the interval */
  constructor(intervalMs: number, onOverdue: () => void) {
    this.#intervalMs = intervalMs;
    this.#onOverdue = onOverdue;
  }

  get isWaiting(): boolean {
    return this.#calls.size > 0;
  }

  /** @returns the function to call when the wait is over */
  begin(): () => void {
    const call = { sinceMs: performance.now() };
    this.#calls.add(call);
    if (this.#timer === null) this.#checkAfter(this.#intervalMs);
    return () => this.#calls.delete(call);
  }

  #checkAfter(delayMs: number): void {
    this.#timer = setTimeout(() => this.#check(), delayMs).unref();
  }

  #check(): void {
    this.#timer = null;
    const [oldest] = this.#calls;
    if (oldest === undefined) return;
    const leftMs = Math.ceil(oldest.sinceMs + this.#intervalMs - performance.now());
    this.#checkAfter(leftMs > 0 ? leftMs : this.#intervalMs);
    if (leftMs <= 0) this.#onOverdue();
  }
}
