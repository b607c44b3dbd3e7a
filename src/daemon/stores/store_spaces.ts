/**
 * Caches the free space of under stores. It is queried in the background, so that a store that
 * hangs does not block readers.
 * @module
 */

import type { Clock } from "../../base/world/ports.ts";
import type { Space } from "../../front_ends/web/api_types.ts";
import type { MountedUfs } from "../../ufs/ufs_uri.ts";

const INTERVAL_MS = 60_000;
/** Maximum number of remembered stores, including those of removed mounts. */
const STORES_MAX = 1024;

type Known = { space: Space | null; askedMs: number; isAsking: boolean };

export class StoreSpaces {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #openUfs: MountedUfs;
  readonly #stores = new Map<string, Known>();

  constructor(clock: Pick<Clock, "monotonicMs">, openUfs: MountedUfs) {
    this.#clock = clock;
    this.#openUfs = openUfs;
  }

  /** The last known space; null when the store does not report it, or has not answered yet. */
  read(...[rootUri, properties]: Parameters<MountedUfs>): Space | null {
    const nowMs = this.#clock.monotonicMs();
    const fresh = { space: null, askedMs: Number.NEGATIVE_INFINITY, isAsking: false };
    const known: Known = this.#stores.get(rootUri) ?? fresh;
    if (known.isAsking || nowMs - known.askedMs <= INTERVAL_MS) return known.space;
    this.#stores.set(rootUri, known);
    const [oldest] = this.#stores.keys();
    if (this.#stores.size > STORES_MAX && oldest !== undefined) this.#stores.delete(oldest);
    known.isAsking = true;
    known.askedMs = nowMs;
    const heard = (space: Space | null) => {
      known.space = space;
      known.isAsking = false;
    };
    const ask = async () => this.#openUfs(rootUri, properties).space();
    ask().then(heard, () => heard(null)); // no answer: retried later
    return known.space;
  }
}
