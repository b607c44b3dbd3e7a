/**
 * Tells whether what a connection delivers may be old. After an outage, TCP still delivers the
 * requests of a socket that its client has closed, and they would take files written since.
 *
 * A stall begins with silence. So a client that keeps sending needs no round trip.
 * @module
 */

/** Well below the time after which clients give a connection up. */
export const SILENCE_MS = 1000;

export class StallWatch {
  readonly #roundTrip: () => Promise<boolean>;
  readonly #nowMs: () => number;
  #heardMs: number;
  #silences = 0;
  /** Number of silences before the last round trip that was answered. */
  #cleared = 0;

  constructor(roundTrip: () => Promise<boolean>, nowMs: () => number) {
    this.#roundTrip = roundTrip;
    this.#nowMs = nowMs;
    this.#heardMs = nowMs();
  }

  noteBytes(): void {
    const nowMs = this.#nowMs();
    if (nowMs - this.#heardMs > SILENCE_MS) this.#silences++;
    this.#heardMs = nowMs;
  }

  /** Gives a CANCEL or a close that has stalled behind a request the time to arrive, too. */
  async whenCurrent(): Promise<void> {
    const before = this.#silences;
    if (this.#cleared < before && (await this.#roundTrip()))
      this.#cleared = Math.max(this.#cleared, before);
  }
}
