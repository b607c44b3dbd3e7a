/**
 * Resolves host names with the system's resolver, and keeps their last addresses.
 *
 * Every request refreshes its name, so a healthy name server has the last word. A slow or failing
 * one delays only the first use of a name: after that the last addresses answer, and the lookup
 * ends in the background.
 * @module
 */

import dns, { type LookupAddress } from "node:dns";
import { BoundedMap } from "../common/bounded_map.ts";
import { codeOf } from "../common/errors.ts";
import { mark } from "../common/marks.ts";
import { Semaphore } from "./concurrency.ts";
import { settlesWithin } from "./waiting.ts";

export type Addresses = readonly LookupAddress[];

/** How long a known name waits for its refresh. Short, since a failover may include it. */
const REFRESH_WAIT_MS = 25;
/** Each lookup blocks a thread of Node's pool. Daemons have as many beyond those for files. */
const LOOKUPS_MAX = 8;
const NAMES_MAX = 4096;

function systemLookup(host: string): Promise<Addresses> {
  return new Promise((resolve, reject) =>
    dns.lookup(host, { all: true, hints: dns.ADDRCONFIG }, (error, found) =>
      error === null ? resolve(found) : reject(error),
    ),
  );
}

export class Resolver {
  readonly #lookUp: (host: string) => Promise<Addresses>;
  readonly #known = new BoundedMap<string, Addresses>(NAMES_MAX);
  /** The answer to all requests for a name until its lookup ends. */
  readonly #answers = new Map<string, Promise<Addresses>>();
  /** Apart, so that no caller waits behind lookups in the background. */
  readonly #threads = {
    first: new Semaphore(LOOKUPS_MAX - 2),
    refresh: new Semaphore(2),
  };

  constructor(lookUp = systemLookup) {
    this.#lookUp = lookUp;
  }

  /** @throws the system's error if the name does not exist, or was never resolved */
  resolve(host: string): Promise<Addresses> {
    const answer = this.#answers.get(host) ?? this.#answer(host);
    this.#answers.set(host, answer);
    return answer;
  }

  async #answer(host: string): Promise<Addresses> {
    const last = this.#known.get(host);
    const threads = last === undefined ? this.#threads.first : this.#threads.refresh;
    const fresh = threads.run(() => this.#refresh(host)).finally(() => this.#answers.delete(host));
    if (last === undefined || (await settlesWithin(fresh, REFRESH_WAIT_MS))) return fresh;
    mark("resolver.lastAddresses");
    return last;
  }

  async #refresh(host: string): Promise<Addresses> {
    try {
      const found = await this.#lookUp(host);
      this.#known.setNewest(host, found);
      return found;
    } catch (error) {
      // The addresses of a deleted name may be given to another host.
      if (codeOf(error) === "ENOTFOUND") this.#known.delete(host);
      const last = this.#known.get(host);
      if (last === undefined) throw error;
      return last;
    }
  }
}
