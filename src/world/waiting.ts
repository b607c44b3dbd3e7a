/**
 * Waiting for an event or a time, which others can end.
 * @module
 */
import type { Timers } from "./ports.ts";

/** Runs work with a signal that fires after some time. */
export async function withTimeLimit<T>(
  timers: Timers,
  timeMs: number,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const patience = new AbortController();
  const timer = timers.after(timeMs, () => patience.abort());
  try {
    return await work(patience.signal);
  } finally {
    timer.cancel();
  }
}

/** Settles like `work`, or with null after some time. `work` itself goes on. */
export function orTimeout<T>(timers: Timers, timeMs: number, work: Promise<T>): Promise<T | null> {
  return new Promise((resolve, reject) => {
    const timer = timers.after(timeMs, () => resolve(null));
    work.finally(() => timer.cancel()).then(resolve, reject);
  });
}

export function sleep(timers: Timers, timeMs: number): Promise<void> {
  return new Promise((resolve) => timers.after(timeMs, resolve));
}

/** An event to wait for. It may already have happened. */
export class Latch {
  #isOpen = false;
  #waiting: (() => void)[] = [];

  /**
   * Opens the latch until `close`. It is always the same function, so it can be registered as a
   * watcher repeatedly.
   */
  readonly open = (): void => {
    this.#isOpen = true;
    for (const resolve of this.#waiting.splice(0)) resolve();
  };

  close(): void {
    this.#isOpen = false;
  }

  /** Resolves when the latch is open. */
  wait(): Promise<void> {
    if (this.#isOpen) return Promise.resolve();
    return new Promise((resolve) => this.#waiting.push(resolve));
  }
}

/** Pauses that can be ended early, one by one or for good. */
export class Pauses {
  readonly #timers: Timers;
  readonly #ends = new Set<() => void>();
  #isOver = false;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  wait(timeMs: number): Promise<void> {
    if (this.#isOver) return Promise.resolve();
    return new Promise((resolve) => {
      const end = () => {
        timer.cancel();
        this.#ends.delete(end);
        resolve();
      };
      const timer = this.#timers.after(timeMs, end);
      this.#ends.add(end);
    });
  }

  /** Ends running pauses, the oldest first. */
  wake(countMax = Infinity): void {
    let left = countMax;
    for (const end of [...this.#ends]) if (left-- > 0) end();
  }

  /** Ends all running pauses, and every later one at once. */
  end(): void {
    this.#isOver = true;
    this.wake();
  }
}

/** Lets a loop sleep until there is something to do or a time has passed. */
export class Idle {
  readonly #pauses: Pauses;
  #hasNews = false;

  constructor(timers: Timers) {
    this.#pauses = new Pauses(timers);
  }

  /** Returns at once if `wake` was called since the last time. */
  async wait(timeMs: number): Promise<void> {
    if (!this.#hasNews) await this.#pauses.wait(timeMs);
    this.#hasNews = false;
  }

  /** Wakes the loop. */
  wake(): void {
    this.#hasNews = true;
    this.#pauses.wake();
  }

  /** Ends the waiting for good. */
  end(): void {
    this.#pauses.end();
  }
}
