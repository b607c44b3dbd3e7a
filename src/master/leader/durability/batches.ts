/**
 * Lets concurrent steps of small persists end together, so that they share the journal entry that
 * follows. A step that runs alone never waits.
 * @module
 */
import type { Timer, Timers } from "../../../base/world/ports.ts";

const BATCH_SIZE = 32;
const LINGER_MS = 50;

export class Batches {
  readonly #timers: Timers;
  readonly #waiting: (() => void)[] = [];
  #runningCount = 0;
  #timer: Timer | null = null;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /** Settles like `step`, but with its batch if its result `waits`. */
  async join<T>(step: Promise<T>, waits: (result: T) => boolean): Promise<T> {
    this.#runningCount += 1;
    try {
      const result = await step;
      if (!waits(result)) return result;
      this.#timer ??= this.#timers.after(LINGER_MS, () => this.#release());
      return new Promise((resolve) => this.#waiting.push(() => resolve(result)));
    } finally {
      if (--this.#runningCount === 0 || this.#waiting.length >= BATCH_SIZE) this.#release();
    }
  }

  #release(): void {
    this.#timer?.cancel();
    this.#timer = null;
    for (const resolve of this.#waiting.splice(0)) resolve();
  }
}
