/**
 * Keeps concurrent work in batches: those that run a step together leave it together.
 *
 * Calls that are made in one turn of the event loop share a socket write, a journal entry, a
 * transaction and a directory sync. A step that waits for threads ends at a different time for each
 * caller, so without a barrier behind it, every later step would be paid for once per caller.
 * Each caller keeps its own result or error.
 * @module
 */
import type { Timer, Timers } from "./ports.ts";

/** The linger of steps for which a writer waits. */
export const WRITE_LINGER_MS = 5;
/** With fewer callers, latency matters more than CPU, and none waits. */
const BATCH_MIN = 4;
/** Larger batches save little more. */
const BATCH_MAX = 32;
const LINGERS_MAX = 4;

class Batch {
  size = 0;
  isReleased = false;
  readonly #arrived: (() => void)[] = [];
  #linger: Timer | null = null;

  arrive(timers: Timers, lingerMs: number): Promise<void> | undefined {
    const isLast = this.#arrived.length === this.size - 1;
    if (this.isReleased || isLast || this.size < BATCH_MIN) return void this.#release();
    return new Promise((resolve) => {
      if (this.#arrived.push(resolve) === 1) this.#wait(timers, lingerMs, LINGERS_MAX);
    });
  }

  /** Goes on while callers keep arriving: a busy host is slow, and gains most from a batch. */
  #wait(timers: Timers, lingerMs: number, lingersLeft: number): void {
    const before = this.#arrived.length;
    this.#linger = timers.after(lingerMs, () => {
      if (this.#arrived.length === before || lingersLeft === 1) this.#release();
      else this.#wait(timers, lingerMs, lingersLeft - 1);
    });
  }

  #release(): void {
    this.isReleased = true;
    this.#linger?.cancel();
    for (const resume of this.#arrived.splice(0)) resume();
  }
}

export class Batcher {
  readonly #timers: Timers;
  readonly #lingerMs: number;
  #open = new Batch();

  /** @param lingerMs the wait for the next caller. A step that hangs delays only one batch. */
  constructor(timers: Timers, lingerMs: number) {
    this.#timers = timers;
    this.#lingerMs = lingerMs;
  }

  /** Starts a step at once. Settles like it, once the rest of its batch has ended, too. */
  async run<T>(step: () => Promise<T>): Promise<T> {
    if (this.#open.isReleased || this.#open.size === BATCH_MAX) this.#open = new Batch();
    const batch = this.#open;
    batch.size += 1;
    try {
      return await step();
    } finally {
      await batch.arrive(this.#timers, this.#lingerMs);
    }
  }
}
