/**
 * Keeps a thread's event loop awake for a moment after an answer, since the next request usually
 * follows soon. Waking a sleeping thread takes up to a third of a quick disk's fdatasync.
 *
 * It is used only where nobody else needs the thread, and only after answers, so that an idle
 * thread costs nothing.
 * @module
 */
import type { World } from "../../../base/world/ports.ts";

/**
 * Within this time callers send their next request (measured). A longer time would take the core
 * from others.
 */
const AWAKE_MS = 0.2;

export class Wakefulness {
  readonly #world: World;
  #untilMs = 0;
  #isAwake = false;

  constructor(world: World) {
    this.#world = world;
  }

  /** Keeps the loop awake for {@link AWAKE_MS} from now on. */
  prolong(): void {
    this.#untilMs = this.#world.clock.monotonicMs() + AWAKE_MS;
    if (this.#isAwake) return;
    this.#isAwake = true;
    this.#turn();
  }

  /** An event loop with a callback due does not sleep. */
  #turn(): void {
    this.#world.timers.soon(() => {
      if (this.#world.clock.monotonicMs() < this.#untilMs) this.#turn();
      else this.#isAwake = false;
    });
  }
}
