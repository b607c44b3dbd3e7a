/**
 * Callers that ask the same question at about the same time share one answer.
 *
 * This is for questions that every worker asks each second and whose answer is long. An answer is
 * always made after the question arrived. But making answers takes at most a tenth of the time, and
 * callers that arrive in between share the next one.
 * @module
 */

import { performance } from "node:perf_hooks";
import { sleep } from "../../base/world/waiting.ts";

/** Pause after each answer, as a multiple of the time that it took. */
const REST_FACTOR = 9;

export class SharedAnswer<T> {
  readonly #make: () => T | Promise<T>;
  /** The next answer, which has not been started. */
  #next: Promise<T> | null = null;
  #restUntilMs = 0;

  constructor(make: () => T | Promise<T>) {
    this.#make = make;
  }

  /** @throws the error of `make` */
  get(): Promise<T> {
    this.#next ??= this.#answer();
    return this.#next;
  }

  async #answer(): Promise<T> {
    // Waits at least until the next turn, so that callers of this turn share the answer.
    await sleep(Math.max(0, this.#restUntilMs - performance.now()));
    this.#next = null;
    const startedMs = performance.now();
    try {
      return await this.#make();
    } finally {
      const endedMs = performance.now();
      this.#restUntilMs = endedMs + REST_FACTOR * (endedMs - startedMs);
    }
  }
}
