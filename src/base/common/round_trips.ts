/**
 * Round trips to the peer of one connection. One PING is on its way at most, and all who ask
 * meanwhile share the next one.
 * @module
 */
export class RoundTrips {
  readonly #ping: () => Promise<void>;
  #running: Promise<void> = Promise.resolve();
  #next: Promise<void> | null = null;

  /** @param ping sends a PING. Resolves with its answer, or with the end of the connection */
  constructor(ping: () => Promise<void>) {
    this.#ping = ping;
  }

  /** Resolves when all that the peer has sent until now is received, or never will be. */
  make(): Promise<void> {
    this.#next ??= this.#running.then(() => {
      this.#next = null;
      this.#running = this.#ping();
      return this.#running;
    });
    return this.#next;
  }
}
