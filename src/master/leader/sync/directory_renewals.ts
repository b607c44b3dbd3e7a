/**
 * Syncs a directory by one listing where many of its names are in use, and does so before the sync
 * interval ends. A few names in a large directory still take one lookup each.
 *
 * The listing of a folder takes one `stat` for each child, and so saves no lookups. It is made only
 * for a lease, which saves the calls to the leader, and only if the folder's size is known.
 * @module
 */

import { BoundedMap } from "../../../base/common/bounded_map.ts";
import type { InodeId } from "../../../base/common/ids.ts";
import { SMALL_FILE_BYTES } from "../../../base/common/limits.ts";
import { mark } from "../../../base/common/marks.ts";
import {
  AWAITED_CHILDREN_MAX,
  KEYS_PER_LOOKUP,
  RenewalPolicy,
} from "../../../base/common/renewal_policy.ts";
import type { DirectoryInode } from "../../model/inode.ts";
import { storeIfUsable } from "../mounts/mounted_stores.ts";
import type { StoreQueries } from "./store_queries.ts";
import type { SyncParts } from "./sync_parts.ts";
import { OF_OBJECTS } from "./ufs_facts.ts";

/**
 * The size of a directory that was never listed is unknown. One of large files is listed sooner: it
 * is mostly short, and a read of such a file costs more than a page of names.
 */
const UNLISTED_NAMES_MIN = { ofAny: 32, ofLarge: 6 };
const DIRECTORIES_MAX = 10_000;

/** The use of a directory, which counts for one interval. */
type Demand = {
  readonly policy: RenewalPolicy;
  isOfObjects: boolean;
  endMs: number;
  renewal?: Promise<void> | undefined;
};

const newDemand = (): Demand => ({
  policy: new RenewalPolicy(),
  isOfObjects: false,
  endMs: -Infinity,
});

type Used = { readonly name: string; readonly lengthBytes?: number };

/** The children that a directory is taken to have until it is listed. */
function assumedCount(usedBytes = 0): number {
  return KEYS_PER_LOOKUP * UNLISTED_NAMES_MIN[usedBytes > SMALL_FILE_BYTES ? "ofLarge" : "ofAny"];
}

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
   * @param child without a length, it is a directory or missing
   * @returns a running listing that is worth waiting for; it ignores errors of the store
   */
  noteUse(directory: DirectoryInode, child: Used, intervalMs: number): Promise<void> | undefined {
    const { id, isListed, childCount } = directory;
    const nowMs = this.#queries.now();
    const demand = this.#demands.get(id) ?? newDemand();
    const { policy } = demand;
    if (nowMs >= demand.endMs && demand.renewal === undefined) {
      policy.names.clear();
      policy.childCount = Math.max(childCount, isListed ? 0 : assumedCount(child.lengthBytes));
      demand.isOfObjects = this.#isOfObjects(id);
      demand.endMs = nowMs + intervalMs;
      this.#demands.set(id, demand);
    }
    policy.noteUse(child.name);
    const renewal = demand.isOfObjects
      ? this.#renewIfDue(directory, demand, intervalMs)
      : undefined;
    return isListed && childCount <= AWAITED_CHILDREN_MAX ? renewal : undefined;
  }

  /**
   * A client asks for a lease, which needs a listing.
   * @returns a running one that is worth waiting for, if the names in use have paid for it
   */
  noteLease(directory: DirectoryInode, intervalMs: number): Promise<void> | undefined {
    const demand = this.#demands.get(directory.id);
    if (demand === undefined || this.#queries.now() >= demand.endMs) return;
    if (!demand.isOfObjects && !directory.isListed) return;
    const renewal = this.#renewIfDue(directory, demand, intervalMs);
    return demand.policy.childCount <= AWAITED_CHILDREN_MAX ? renewal : undefined;
  }

  #renewIfDue(directory: DirectoryInode, demand: Demand, intervalMs: number) {
    const endMs = this.#queries.known.of(directory.id).listedMs + intervalMs;
    if (!demand.policy.isDue(this.#queries.now(), endMs, intervalMs)) return;
    demand.renewal ??= this.#renew(directory, demand, intervalMs).finally(() => {
      demand.renewal = undefined;
    });
    return demand.renewal;
  }

  #isOfObjects(id: InodeId): boolean {
    const { state, ufs } = this.#parts;
    const path = state.view.pathOf(id);
    const store = path && storeIfUsable(ufs, state.view.mounts().resolve(path).mount.ufsUri);
    return store ? OF_OBJECTS.test(store.type) : false;
  }

  async #renew({ id, isListed }: DirectoryInode, demand: Demand, intervalMs: number) {
    const { policy } = demand;
    const begunMs = this.#queries.now();
    const paidKeys = policy.names.size * KEYS_PER_LOOKUP;
    try {
      if (!isListed) await this.#queries.requireAtMost(id, paidKeys);
      const sinceMs = begunMs - intervalMs / 2;
      await this.#queries.list(id, { sinceMs, walk: null, streams: false, isUnasked: true });
      mark("sync.renewedByListing");
      policy.noteRenewal(begunMs, this.#queries.now(), begunMs + intervalMs);
      demand.endMs = begunMs;
    } catch {
      // Lookups go on, and report what is wrong.
      policy.childCount = Math.max(2 * paidKeys, isListed ? 0 : assumedCount());
    }
  }
}
