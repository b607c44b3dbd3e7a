/**
 * Syncs a bucket's directory by one listing where many of its names are in use, and does so before
 * the sync interval ends. A few names in a large directory still take one lookup each.
 * @module
 */

import { BoundedMap } from "../../../base/common/bounded_map.ts";
import { RockpoolError } from "../../../base/common/errors.ts";
import type { InodeId } from "../../../base/common/ids.ts";
import { SMALL_FILE_BYTES } from "../../../base/common/limits.ts";
import { mark } from "../../../base/common/marks.ts";
import type { Path } from "../../../base/common/path.ts";
import {
  AWAITED_CHILDREN_MAX,
  KEYS_PER_LOOKUP,
  RenewalPolicy,
} from "../../../base/common/renewal_policy.ts";
import type { DirectoryInode } from "../../model/inode.ts";
import { storeIfUsable } from "../mounts/mounted_stores.ts";
import { StoreDirectory } from "./store_directory.ts";
import type { StoreQueries } from "./store_queries.ts";
import type { SyncParts } from "./sync_parts.ts";
import { OF_OBJECTS } from "./ufs_facts.ts";

/**
 * The size of a directory that was never listed is unknown. One of large files is listed sooner: it
 * is mostly short, and a read of such a file costs more than a page of names.
 */
const UNLISTED_NAMES_MIN = { ofAny: 32, ofLarge: 6 };
const DIRECTORIES_MAX = 10_000;

const TOO_LARGE = new RockpoolError("CANCELLED", "The directory is too large for a listing");

/** The use of a directory, which counts for one interval. */
type Demand = {
  readonly policy: RenewalPolicy;
  endMs: number;
  renewal?: Promise<void> | undefined;
};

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
    const demand = this.#demands.get(id) ?? { policy: new RenewalPolicy(), endMs: nowMs };
    const { policy } = demand;
    if (nowMs >= demand.endMs && demand.renewal === undefined) {
      policy.names.clear();
      policy.childCount = Math.max(childCount, isListed ? 0 : assumedCount(child.lengthBytes));
      demand.endMs = nowMs + intervalMs;
      this.#demands.set(id, demand);
    }
    policy.noteUse(child.name);
    if (!policy.isDue(nowMs, this.#queries.known.of(id).listedMs + intervalMs, intervalMs)) return;
    if (demand.renewal === undefined && !this.#isOfObjects(id)) return void policy.names.clear();
    demand.renewal ??= this.#renew(directory, demand, intervalMs).finally(() => {
      demand.renewal = undefined;
    });
    return isListed && childCount <= AWAITED_CHILDREN_MAX ? demand.renewal : undefined;
  }

  /** Listing a folder takes one `stat` for each child, and so saves nothing. */
  #isOfObjects(id: InodeId): boolean {
    const { state, ufs } = this.#parts;
    const path = state.view.pathOf(id);
    const store = path && storeIfUsable(ufs, state.view.mounts().resolve(path).mount.ufsUri);
    return store ? OF_OBJECTS.test(store.type) : false;
  }

  async #renew({ id, isListed }: DirectoryInode, demand: Demand, intervalMs: number) {
    const { policy } = demand;
    const [begunMs, path] = [this.#queries.now(), this.#parts.state.view.pathOf(id)];
    const paidKeys = policy.names.size * KEYS_PER_LOOKUP;
    try {
      if (!isListed && path !== null) await this.#requireAtMost(path, paidKeys);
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

  async #requireAtMost(path: Path, keyCount: number): Promise<void> {
    const { store, within } = new StoreDirectory(this.#parts, path);
    let left = keyCount;
    await store.listInPieces(within, async ({ length }) => {
      left -= length;
      if (left < 0) throw TOO_LARGE;
    });
  }
}
