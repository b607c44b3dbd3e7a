/**
 * Calls that wait for an event, each for a limited time.
 * @module
 */
import type { Timers } from "../../../base/world/ports.ts";

export class Waiters<K> {
  readonly #timers: Timers;
  readonly #waiting = new Map<K, Set<() => void>>();

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /** Resolves at the next `wake` of the key, or after the time. */
  wait(key: K, limitMs: number): Promise<void> {
    const ofKey = this.#waiting.get(key) ?? new Set();
    this.#waiting.set(key, ofKey);
    return new Promise((resolve) => {
      const end = () => {
        timer.cancel();
        ofKey.delete(end);
        if (ofKey.size === 0) this.#waiting.delete(key);
        resolve();
      };
      const timer = this.#timers.after(limitMs, end);
      ofKey.add(end);
    });
  }

  wake(key: K): void {
    for (const end of this.#waiting.get(key) ?? []) end();
  }

  wakeAll(): void {
    for (const key of this.#waiting.keys()) this.wake(key);
  }
}
