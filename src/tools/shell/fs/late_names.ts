/**
 * Tells a user, once in a command, that a listing or a look before it waits.
 * @module
 */
import { visible } from "../../../base/common/visible.ts";
import { toldWhenLate, toldWhenSlow } from "../core/late_items.ts";
import type { Session } from "../core/session.ts";

/** Time after which a message is printed that the listing loads metadata from the under store. */
const LATE_MS = 5000;

export class LateNames {
  readonly #session: Session;
  #isTold = false;

  constructor(session: Session) {
    this.#session = session;
  }

  look<T>(path: string, work: Promise<T>): Promise<T> {
    return toldWhenSlow(work, LATE_MS, () => this.#tell(path));
  }

  list<T>(path: string, items: AsyncIterable<T>): AsyncGenerator<T> {
    return toldWhenLate(items, LATE_MS, () => this.#tell(path));
  }

  #tell(path: string): void {
    if (this.#isTold) return;
    this.#isTold = true;
    this.#session.console.err(
      `No names of ${visible(path)} yet. The leader may be busy, or the under store may be slow to list it — Ctrl-C to stop\n`,
    );
  }
}
