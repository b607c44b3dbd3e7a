/**
 * Keeps small files that start together in step, so that they share the journal entries of their
 * reservations and of their outcomes. A file that starts alone never waits.
 * @module
 */
import type { Timer, Timers } from "../../../world/ports.ts";
import { Latch } from "../../../world/waiting.ts";

/** The longest wait for the others, which may be large, or have failed. */
const LINGER_MS = 25;

class Barrier {
  missingCount = 0;
  readonly #timers: Timers;
  readonly #latch = new Latch();
  #timer: Timer | null = null;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  arrive(): Promise<void> {
    if (--this.missingCount > 0) this.#timer ??= this.#timers.after(LINGER_MS, () => this.#open());
    else this.#open();
    return this.#latch.wait();
  }

  /** Those that come later wait for each other. */
  #open(): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.#latch.open();
    if (this.missingCount > 0) this.#latch.close();
  }
}

type Batch = { readonly staged: Barrier; readonly sent: Barrier };

export class Batches {
  readonly #timers: Timers;
  #open: Batch | null = null;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /** Adds a file to the batch of this turn. */
  join(): Batch {
    if (this.#open === null) {
      this.#open = { staged: new Barrier(this.#timers), sent: new Barrier(this.#timers) };
      queueMicrotask(() => {
        this.#open = null;
      });
    }
    for (const barrier of Object.values(this.#open)) barrier.missingCount += 1;
    return this.#open;
  }
}
