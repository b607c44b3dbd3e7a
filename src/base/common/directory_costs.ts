/**
 * The reads and store requests of each directory with a quota, for `top`, the UI and the metrics.
 * @module
 */

/** Directories that are accounted, which bounds heartbeats and series. Shares come first. */
export const ACCOUNTED_MAX = 256;

/** Calls of a store's driver. A listing counts once for each page. */
export const REQUEST_KINDS = ["reads", "writes", "listings", "lookups", "changes"] as const;
export type RequestKind = (typeof REQUEST_KINDS)[number];

export type StoreCost = RequestKind | "storeBytes";
export const STORE_COSTS: readonly StoreCost[] = ["storeBytes", ...REQUEST_KINDS];

export class Costs {
  /** Bytes that clients have read from the cache, and those for which they needed the store. */
  hitBytes = 0;
  missBytes = 0;
  /** All bytes from the store, also those of loads and read-ahead. */
  storeBytes = 0;
  reads = 0;
  writes = 0;
  listings = 0;
  lookups = 0;
  /** Renames, deletes, new directories and tags. */
  changes = 0;
}

/** Counts since the master's start. They include the directories below. */
export type DirectoryCosts = Readonly<Costs> & { readonly id: string; readonly path: string };

/** A place in a store whose requests count for a directory. */
export type StoreTree = {
  readonly directoryId: bigint;
  /** The URI of the mount. */
  readonly store: string;
  /** Within that store. */
  readonly path: string;
};

/** The metrics of heartbeats have this name, and the tags `directory` and `cost`. */
export const COST_METRIC = "DirectoryCost";
