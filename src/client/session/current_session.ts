/**
 * A session that is opened on demand, and again after it has expired.
 * @module
 */
import { SingleFlight } from "../../base/world/concurrency.ts";
import type { Session } from "./session.ts";

export class CurrentSession {
  /** It may have ended. */
  last: Session | null = null;
  readonly #open: () => Promise<Session>;
  readonly #onOpened: () => void;
  readonly #opening = new SingleFlight<Session>();

  constructor(open: () => Promise<Session>, onOpened = () => {}) {
    this.#open = open;
    this.#onOpened = onOpened;
  }

  get(): Session | Promise<Session> {
    if (this.last?.hasEnded === false) return this.last;
    return this.#opening.run(() => this.#replace());
  }

  async #replace(): Promise<Session> {
    this.last = await this.#open();
    this.#onOpened();
    return this.last;
  }
}
