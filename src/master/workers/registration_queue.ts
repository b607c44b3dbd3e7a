/**
 * Paces the batches of registrations, since all workers register at once with a master that starts.
 *
 * One batch is added at a time, after a pause for other calls. The oldest registration goes first:
 * in turns, all would end at the same moment, and could miss their deadlines together.
 * @module
 */
import { pause } from "../../rpc/pause.ts";

/** Enough for several turns of the event loop. A batch takes some milliseconds. */
const PAUSE_MS = 2;

export class RegistrationQueue {
  /** By ticket. */
  readonly #waiting = new Map<number, () => Promise<void>>();
  #ticketCount = 0;
  #serving: Promise<void> | null = null;

  /** @returns runs a batch of a new registration, one call at a time */
  join(): <T>(batch: () => T) => Promise<T> {
    const ticket = this.#ticketCount++;
    return (batch) =>
      new Promise((resolve, reject) => {
        this.#waiting.set(ticket, () => Promise.resolve().then(batch).then(resolve, reject));
        this.#serving ??= this.#serve();
      });
  }

  async #serve(): Promise<void> {
    while (this.#waiting.size > 0) {
      await pause(PAUSE_MS);
      const oldest = Math.min(...this.#waiting.keys());
      const run = this.#waiting.get(oldest);
      this.#waiting.delete(oldest);
      await run?.();
    }
    this.#serving = null;
  }
}
