/**
 * Shrinks a process after a peak of load. Without it, resident memory would be the highest peak so
 * far, which rises for as long as the process runs.
 *
 * The arena fills from its start, so what the load of a period needs is all below one mark. Free
 * memory above the marks of the last periods is returned.
 * @module
 */
import type { Libc } from "../base/world/libc.ts";
import type { Arena } from "./arena.ts";

export const SCAVENGE_PERIOD_MS = 1000;
/** Memory is kept for so many periods after its last use. Heaps are trimmed as often. */
export const KEPT_PERIODS = 10;
/** Allocations wait while memory is returned: about 5 ms for this much. */
const DISCARDED_BYTES_MAX = 64 * 1024 * 1024;

export class Scavenger {
  readonly #arena: Arena;
  readonly #libc: Libc;
  readonly #marks: number[] = Array(KEPT_PERIODS).fill(0);
  #periodCount = 0;

  constructor(arena: Arena, libc: Libc) {
    this.#arena = arena;
    this.#libc = libc;
  }

  /** Call it at the end of each period. */
  async step(): Promise<void> {
    const slot = this.#periodCount++ % KEPT_PERIODS;
    this.#marks[slot] = this.#arena.takeHighWaterMark();
    this.#arena.discardAbove(Math.max(...this.#marks), DISCARDED_BYTES_MAX, this.#libc.discard);
    if (slot === KEPT_PERIODS - 1) await this.#libc.trimHeaps();
  }
}
