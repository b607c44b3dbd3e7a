/**
 * Tells whether what a connection delivers may be old. After an outage, TCP still delivers the
 * requests of a socket that its client has closed, and they would take files written since.
 *
 * A stall begins with silence. So a busy connection needs no round trip, however slow it is.
 * @module
 */

/** Well below the time after which clients give a connection up. */
export const SILENCE_MS = 1000;
/** On a very slow link, each round trip is a silence. */
const TRIPS_MAX = 3;

export class StallWatch {
  readonly #roundTrip: () => Promise<void>;
  readonly #nowMs: () => number;
  #heardMs: number;
  #silences = 0;
  /** Number of silences before the last round trip that was answered. */
  #cleared = 0;

  constructor(roundTrip: () => Promise<void>, nowMs: () => number) {
    this.#roundTrip = roundTrip;
    this.#nowMs = nowMs;
    this.#heardMs = nowMs();
  }

  noteBytes(): void {
    const nowMs = this.#nowMs();
    if (nowMs - this.#heardMs > SILENCE_MS) this.#silences++;
    this.#heardMs = nowMs;
  }

  /** Resolves when a CANCEL or a close that stalled behind a request has arrived, too. */
  async whenCurrent(): Promise<void> {
    for (let trips = 0; trips < TRIPS_MAX && this.#cleared < this.#silences; trips++) {
      const before = this.#silences;
      await this.#roundTrip();
      this.noteBytes();
      this.#cleared = Math.max(this.#cleared, before);
    }
  }
}
