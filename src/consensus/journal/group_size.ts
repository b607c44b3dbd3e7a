/**
 * Decides how many waiting calls are worth a round to the other masters.
 *
 * A round costs as much CPU as ten commands, whatever is in it. Sent at once, the calls of busy
 * clients break up into ever smaller groups. So a round waits for half as many calls as were lately
 * outstanding together: the other half can be on its way meanwhile. If they do not come within
 * {@link LINGER_MS}, it leaves without them, and the next expects fewer. A few callers never wait.
 * @module
 */
export const LINGER_MS = 1;
/** With fewer calls at a time, latency matters more than CPU. */
const BUSY_MIN = 6;
/** Larger groups save little more. */
const GROUP_MAX = 32;

export class GroupSize {
  #peak = 0;

  note(outstanding: number): void {
    this.#peak = Math.max(this.#peak, outstanding);
  }

  isReached(queued: number): boolean {
    return this.#peak < BUSY_MIN || queued >= Math.min(this.#peak >> 1, GROUP_MAX);
  }

  /** A group was sent before it was complete. */
  missed(): void {
    this.#peak = Math.floor(0.75 * Math.min(this.#peak, 2 * GROUP_MAX));
  }
}
