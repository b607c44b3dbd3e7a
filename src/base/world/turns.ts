/**
 * Splits long work into short turns, so that other work on the event loop goes on in between.
 * @module
 */

import type { Clock, Timers, World } from "./ports.ts";
import { yieldToEvents } from "./waiting.ts";

/** Length of a turn of background work. */
const TURN_MS = 2;

/**
 * Measures turns by the clock. However long a step takes on this machine, others wait hardly longer
 * than one turn.
 */
export class Turns {
  readonly #clock: Clock;
  readonly #timers: Timers;
  #endMs: number;

  constructor({ clock, timers }: Pick<World, "clock" | "timers">) {
    this.#clock = clock;
    this.#timers = timers;
    this.#endMs = clock.monotonicMs() + TURN_MS;
  }

  isOver(): boolean {
    return this.#clock.monotonicMs() >= this.#endMs;
  }

  /** If the turn is over, lets all other work run first. */
  readonly pause = async (): Promise<void> => {
    if (!this.isOver()) return;
    await yieldToEvents(this.#timers);
    this.begin();
  };

  /** Starts a new turn. Call it after an `await`, during which others had their turn. */
  begin(): void {
    this.#endMs = this.#clock.monotonicMs() + TURN_MS;
  }
}
