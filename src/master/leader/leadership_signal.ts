/**
 * An abort signal for work that must end when this master loses leadership.
 *
 * Work keeps the `signal` that was current when it began. Once it is aborted, another leader does
 * that work, or this master in a later term, and late results must be ignored.
 * @module
 */
import { LEADS_NO_MORE } from "./leader_error.ts";

export class LeadershipSignal {
  #current = new AbortController();

  constructor() {
    this.#current.abort(LEADS_NO_MORE);
  }

  get isHeld(): boolean {
    return !this.#current.signal.aborted;
  }

  /**
   * Aborts with {@link LEADS_NO_MORE} when this leadership ends. Aborted already while this master
   * does not lead.
   */
  get signal(): AbortSignal {
    return this.#current.signal;
  }

  /** Starts a term of leadership; ends a current one first. */
  begin(): void {
    this.end();
    this.#current = new AbortController();
  }

  end(): void {
    this.#current.abort(LEADS_NO_MORE);
  }
}
