/**
 * Passes entries to the journal in the order in which they come. Usually many are on their way at
 * once. One that goes first waits until those are applied, and later ones wait for it. Then all
 * that go first leave together, ahead of the others: so an entry waits for one commit, however many
 * go first. They must not make each other outdated.
 * @module
 */

export class JournalTurns {
  readonly #first: (() => void)[] = [];
  readonly #later: (() => void)[] = [];
  #runningCount = 0;

  /** Calls `propose` in the same turn unless an entry waits to go first. */
  run<R>(goesFirst: boolean, propose: () => Promise<R>): Promise<R> {
    const mayStart = goesFirst ? this.#runningCount === 0 : this.#first.length === 0;
    if (mayStart) return this.#start(propose);
    return new Promise((resolve) => {
      (goesFirst ? this.#first : this.#later).push(() => resolve(this.#start(propose)));
    });
  }

  async #start<R>(propose: () => Promise<R>): Promise<R> {
    this.#runningCount += 1;
    try {
      return await propose();
    } finally {
      this.#runningCount -= 1;
      if (this.#runningCount === 0 && this.#first.length > 0)
        for (const start of [...this.#first.splice(0), ...this.#later.splice(0)]) start();
    }
  }
}
