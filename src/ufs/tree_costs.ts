/**
 * Counts a process's requests to stores for the directories that the leader has named.
 * @module
 */
import { COST_METRIC, type StoreCost, type StoreTree } from "../base/common/directory_costs.ts";
import { MetricType } from "../network/proto/gen/common.ts";
import { pathWithinStore } from "./ufs_uri.ts";

export class TreeCosts {
  /** Directories by store and path. The path of a store's root is empty. */
  #trees = new Map<string, Map<string, bigint>>();
  readonly #counts = new Map<bigint, Map<StoreCost, number>>();

  setTrees(trees: readonly StoreTree[]): void {
    this.#trees = new Map();
    for (const { store, path, directoryId } of trees)
      this.#trees.getOrInsert(store, new Map()).set(path.replace(/\/$/, ""), directoryId);
    const named = new Set(trees.map(({ directoryId }) => directoryId));
    for (const id of this.#counts.keys()) if (!named.has(id)) this.#counts.delete(id);
  }

  /** Counts for the nearest directory at or above a location, if there is one. */
  add(store: string, location: string, cost: StoreCost, amount = 1): void {
    const trees = this.#trees.get(store);
    if (trees === undefined) return;
    const path = pathWithinStore(location);
    for (let end = path.length; end >= 0; end = end === 0 ? -1 : path.lastIndexOf("/", end - 1)) {
      const id = trees.get(path.slice(0, end));
      if (id === undefined) continue;
      const counts = this.#counts.getOrInsert(id, new Map());
      counts.set(cost, (counts.get(cost) ?? 0) + amount);
      return;
    }
  }

  metrics() {
    return [...this.#counts].flatMap(([id, counts]) =>
      Array.from(counts, ([cost, value]) => {
        const tags = new Map(Object.entries({ directory: String(id), cost }));
        return { name: COST_METRIC, value, metricType: MetricType.COUNTER, tags };
      }),
    );
  }
}
