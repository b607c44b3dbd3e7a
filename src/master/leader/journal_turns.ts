/**
 * Passes entries to the journal in the order in which they come. Usually many are on their way at
 * once. One that goes first waits until all earlier ones are applied, so it is applied to the state
 * that it was made from. Later ones wait only until it is on its way.
 * @module
 */

type Waiting = { readonly goesFirst: boolean; readonly start: () => void };

export class JournalTurns {
  readonly #waiting: Waiting[] = [];
  #runningCount = 0;

  /** Calls `propose` in the same turn unless an entry waits to go first. */
  run<R>(goesFirst: boolean, propose: () => Promise<R>): Promise<R> {
    if (this.#waiting.length === 0 && this.#mayStart(goesFirst)) return this.#start(propose);
    return new Promise((resolve) => {
      this.#waiting.push({ goesFirst, start: () => resolve(this.#start(propose)) });
    });
  }

  #mayStart(goesFirst: boolean): boolean {
    return !goesFirst || this.#runningCount === 0;
  }

  async #start<R>(propose: () => Promise<R>): Promise<R> {
    this.#runningCount += 1;
    try {
      return await propose();
    } finally {
      this.#runningCount -= 1;
      while (this.#waiting[0] !== undefined && this.#mayStart(this.#waiting[0].goesFirst))
        this.#waiting.shift()?.start();
    }
  }
}
