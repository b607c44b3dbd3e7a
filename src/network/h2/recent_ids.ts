/**
 * Remembers streams that ended recently, since frames for them may still arrive without being an
 * error of the peer.
 * @module
 */

/** How a stream ended. `reset`: we did not wait for the peer's end, so more frames may come. */
export type Ending = "reset" | "whole";

const KEPT = 1024;

export class RecentIds {
  readonly #endings = new Map<number, Ending>();
  /** The ids in the order in which they ended, as a ring. */
  readonly #order: number[] = [];
  #next = 0;

  add(id: number, ending: Ending): void {
    if (!this.#endings.has(id)) {
      const oldest = this.#order[this.#next];
      if (oldest !== undefined) this.#endings.delete(oldest);
      this.#order[this.#next] = id;
      this.#next = (this.#next + 1) % KEPT;
    }
    this.#endings.set(id, ending);
  }

  endingOf(id: number): Ending | undefined {
    return this.#endings.get(id);
  }
}
