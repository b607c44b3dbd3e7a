/**
 * Paces the batches of registrations, since all workers register at once with a master that starts.
 *
 * One batch is added at a time, after a pause for other calls. The oldest registration goes first:
 * in turns, all would end at the same moment, and could miss their deadlines together.
 * @module
 */

import { performance } from "node:perf_hooks";
import { sleep } from "../../base/world/waiting.ts";

/** Node accepts one connection in a turn of the event loop, so others need many turns. */
const PAUSE = { minMs: 2, shareOfBatch: 0.5 };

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
    for (let tookMs = 0; this.#waiting.size > 0;) {
      await sleep(Math.max(PAUSE.minMs, PAUSE.shareOfBatch * tookMs));
      const oldest = Math.min(...this.#waiting.keys());
      const run = this.#waiting.get(oldest);
      this.#waiting.delete(oldest);
      const begunMs = performance.now();
      await run?.();
      tookMs = performance.now() - begunMs;
    }
    this.#serving = null;
  }
}
