/**
 * A clock for tests that only moves when told to.
 * @module
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Timers } from "./ports.ts";

/** A clock and its timers. Time passes only in `pass`. */
export class FakeTime implements Timers {
  nowMs = 0;
  readonly #timers = new Set<{ dueMs: number; callback: () => void }>();

  readonly clock = { monotonicMs: () => this.nowMs, wallMs: () => this.nowMs };

  after(delayMs: number, callback: () => void) {
    const timer = { dueMs: this.nowMs + delayMs, callback };
    this.#timers.add(timer);
    return { cancel: () => void this.#timers.delete(timer) };
  }

  soon(callback: () => void) {
    this.after(0, callback);
  }

  get timerCount(): number {
    return this.#timers.size;
  }

  /** Advances the time. Runs the due timers in order, and lets promises settle after each. */
  async pass(ms: number): Promise<void> {
    const endMs = this.nowMs + ms;
    await nextTurn();
    while (true) {
      const [next] = [...this.#timers].sort((a, b) => a.dueMs - b.dueMs);
      if (next === undefined || next.dueMs > endMs) break;
      this.#timers.delete(next);
      this.nowMs = next.dueMs;
      next.callback();
      await nextTurn();
    }
    this.nowMs = endMs;
  }
}
