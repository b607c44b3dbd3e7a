/**
 * Resolves host names with the system's resolver, and keeps their last addresses.
 *
 * Every request looks its name up and waits for the answer, so the TTL is left to the system. The
 * last addresses answer only while the resolver fails: it has returned an error, or the lookup is
 * overdue. While a dead name server keeps lookups overdue, the others hardly wait for it.
 *
 * Successive requests get a name's addresses in rotation, so that connections spread over them.
 * @module
 */

import dns, { type LookupAddress } from "node:dns";
import { BoundedMap } from "../common/bounded_map.ts";
import { codeOf } from "../common/errors.ts";
import { mark } from "../common/marks.ts";
import { Semaphore } from "./concurrency.ts";
import { settlesWithin } from "./waiting.ts";

export type Addresses = readonly LookupAddress[];

/** Longer than a lookup across an ocean, and shorter than the system's shortest timeout. */
const OVERDUE_MS = 750;
/** The wait while the resolver fails. Short, since a failover may include it. */
const RECOVERY_MS = 25;
/** Each lookup blocks a thread of Node's pool. Daemons have as many beyond those for files. */
const LOOKUPS_MAX = 8;
const NAMES_MAX = 4096;

type Known = {
  readonly addresses: Addresses;
  /** The first address of its last request. */
  lastFirst: string | null;
};

function systemLookup(host: string): Promise<Addresses> {
  return new Promise((resolve, reject) =>
    dns.lookup(host, { all: true, hints: dns.ADDRCONFIG }, (error, found) =>
      error === null ? resolve(found) : reject(error),
    ),
  );
}

/**
 * Begins after the address that came first the last time. The system's preferred family stays in
 * front. It is sorted, since a name server that rotates its answers could cancel this rotation.
 */
function rotated({ addresses, lastFirst }: Known): Addresses {
  if (lastFirst === null) return addresses;
  const family = addresses[0]?.family;
  const preferred = addresses.filter((one) => one.family === family);
  preferred.sort((a, b) => (a.address < b.address ? -1 : 1));
  return [
    ...preferred.filter(({ address }) => address > lastFirst),
    ...preferred.filter(({ address }) => address <= lastFirst),
    ...addresses.filter((one) => one.family !== family),
  ];
}

export class Resolver {
  readonly #lookUp: (host: string) => Promise<Addresses>;
  readonly #known = new BoundedMap<string, Known>(NAMES_MAX);
  /** The answer to all requests for a name until its lookup ends. */
  readonly #answers = new Map<string, Promise<Known>>();
  /** The overdue lookups that are running, and that no lookup has overtaken. */
  readonly #overdue = new Set<Promise<Addresses>>();
  /** Apart, so that no caller waits behind lookups in the background. */
  readonly #threads = {
    first: new Semaphore(LOOKUPS_MAX - 2),
    refresh: new Semaphore(2),
  };

  constructor(lookUp = systemLookup) {
    this.#lookUp = lookUp;
  }

  /** @throws the system's error if the name does not exist, or was never resolved */
  async resolve(host: string): Promise<Addresses> {
    const answer = this.#answers.get(host) ?? this.#answer(host);
    this.#answers.set(host, answer);
    const known = await answer;
    const addresses = rotated(known);
    known.lastFirst = addresses[0]?.address ?? null;
    return addresses;
  }

  async #answer(host: string): Promise<Known> {
    const last = this.#known.get(host);
    const threads = last === undefined ? this.#threads.first : this.#threads.refresh;
    const fresh = threads.run(() => this.#refresh(host)).finally(() => this.#answers.delete(host));
    if (last === undefined) return fresh;
    const waitMs = this.#overdue.size > 0 ? RECOVERY_MS : OVERDUE_MS;
    if (await settlesWithin(fresh, waitMs)) return fresh;
    mark("resolver.lastAddresses");
    return last;
  }

  async #refresh(host: string): Promise<Known> {
    const lookup = this.#lookUp(host);
    // An answer shows that the name server works, and that the others' names are to blame.
    if (await settlesWithin(lookup, OVERDUE_MS)) this.#overdue.clear();
    else this.#overdue.add(lookup);
    const last = this.#known.get(host);
    try {
      const known = { addresses: await lookup, lastFirst: last?.lastFirst ?? null };
      this.#known.setNewest(host, known);
      return known;
    } catch (error) {
      // The addresses of a deleted name may be given to another host.
      const isDeleted = codeOf(error) === "ENOTFOUND";
      if (isDeleted) this.#known.delete(host);
      if (isDeleted || last === undefined) throw error;
      return last;
    } finally {
      this.#overdue.delete(lookup);
    }
  }
}
