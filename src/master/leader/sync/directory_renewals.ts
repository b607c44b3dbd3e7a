/**
 * Syncs a bucket's directory by one listing where many of its names are in use, and does so before
 * the sync interval ends. A few names in a large directory still take one lookup each.
 *
 * This only adds observations. Whether one is recent enough for a call is decided as before.
 * @module
 */

import { BoundedMap } from "../../../common/bounded_map.ts";
import { RockpoolError } from "../../../common/errors.ts";
import type { InodeId } from "../../../common/ids.ts";
import {
  AWAITED_CHILDREN_MAX,
  KEYS_PER_LOOKUP,
  renewalThresholdOf,
  SLOW_BACKOFF,
} from "../../../common/listing_costs.ts";
import { mark } from "../../../common/marks.ts";
import type { Path } from "../../../common/path.ts";
import type { DirectoryInode } from "../../model/inode.ts";
import { storeIfUsable } from "../mounts/mounted_stores.ts";
import { StoreDirectory } from "./store_directory.ts";
import type { StoreQueries } from "./store_queries.ts";
import type { SyncParts } from "./sync_parts.ts";
import { OF_OBJECTS } from "./ufs_facts.ts";

/** The size of a directory that was never listed is unknown. */
const UNLISTED_NAMES_MIN = 32;
/** Names count once this share of the interval has passed since the last listing. */
const DUE_SHARE = 0.75;
const DIRECTORIES_MAX = 10_000;

const TOO_LARGE = new RockpoolError("CANCELLED", "The directory is too large for a listing");

/** The use of a directory during one interval. */
type Demand = {
  begunMs: number;
  endMs: number;
  readonly names: Set<string>;
  /** The number of names that pays for a listing. */
  threshold: number;
  renewal: Promise<void> | null;
  /** Whether a listing was too slow to be of use. */
  wasSlow: boolean;
};

export class DirectoryRenewals {
  readonly #parts: SyncParts;
  readonly #queries: StoreQueries;
  readonly #demands = new BoundedMap<InodeId, Demand>(DIRECTORIES_MAX);

  constructor(parts: SyncParts, queries: StoreQueries) {
    this.#parts = parts;
    this.#queries = queries;
  }

  /**
   * Notes that a call has used a persisted child.
   * @returns a running listing that is worth waiting for; it ignores errors of the store
   */
  noteUse(directory: DirectoryInode, name: string, intervalMs: number): Promise<void> | undefined {
    if (this.#queries.listingAgeMs(directory.id) < DUE_SHARE * intervalMs) return;
    const demand = this.#demandOf(directory, intervalMs);
    if (demand.threshold === Infinity) return;
    if (demand.renewal === null && demand.names.add(name).size >= demand.threshold)
      demand.renewal = this.#renew(directory, demand, intervalMs);
    const isShort = directory.isListed && directory.childCount <= AWAITED_CHILDREN_MAX;
    return isShort ? (demand.renewal ?? undefined) : undefined;
  }

  #demandOf(directory: DirectoryInode, intervalMs: number): Demand {
    const nowMs = this.#queries.now();
    const known = this.#demands.get(directory.id);
    if (known !== undefined && (known.renewal !== null || nowMs < known.endMs)) return known;
    const threshold = this.#thresholdOf(directory);
    const demand: Demand = {
      begunMs: nowMs,
      endMs: nowMs + intervalMs,
      names: new Set(),
      threshold,
      renewal: null,
      wasSlow: false,
    };
    this.#demands.set(directory.id, demand);
    return demand;
  }

  /** Listing a folder takes one `stat` for each child, and so saves nothing. */
  #thresholdOf({ id, isListed, childCount }: DirectoryInode): number {
    const { state, ufs } = this.#parts;
    const path = state.view.pathOf(id);
    const store = path && storeIfUsable(ufs, state.view.mounts().resolve(path).mount.ufsUri);
    if (!store || !OF_OBJECTS.test(store.type)) return Infinity;
    return Math.max(isListed ? 0 : UNLISTED_NAMES_MIN, renewalThresholdOf(childCount));
  }

  async #renew(directory: DirectoryInode, demand: Demand, intervalMs: number): Promise<void> {
    const begunMs = this.#queries.now();
    try {
      await this.#list(directory, demand);
      mark("sync.renewedByListing");
      const tookMs = this.#queries.now() - begunMs;
      if (tookMs < DUE_SHARE * intervalMs) this.#demands.delete(directory.id);
      else this.#noteSlow(demand, tookMs);
    } catch {
      demand.threshold *= 2; // lookups go on, and report what is wrong
    }
    demand.renewal = null;
  }

  /** The next listing is due already. It is tried once, since digests may now make it faster. */
  #noteSlow(demand: Demand, tookMs: number): void {
    if (demand.wasSlow) demand.threshold = Infinity;
    demand.wasSlow = true;
    demand.names.clear();
    demand.begunMs = this.#queries.now();
    demand.endMs = demand.begunMs + SLOW_BACKOFF * tookMs;
  }

  async #list({ id, isListed }: DirectoryInode, { names, begunMs }: Demand): Promise<void> {
    const path = this.#parts.state.view.pathOf(id);
    if (!isListed && path !== null) await this.#requireAtMost(path, names.size * KEYS_PER_LOOKUP);
    await this.#queries.list(id, { sinceMs: begunMs, walk: null, streams: false });
  }

  async #requireAtMost(path: Path, keyCount: number): Promise<void> {
    const { store, within } = new StoreDirectory(this.#parts, path);
    let left = keyCount;
    await store.listInPieces(within, async ({ length }) => {
      left -= length;
      if (left < 0) throw TOO_LARGE;
    });
  }
}
