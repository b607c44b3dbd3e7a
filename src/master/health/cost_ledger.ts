/**
 * Sums the reads and store requests of the directories with a quota, since this master's start.
 * @module
 */

import { Costs, type DirectoryCosts, STORE_COSTS } from "../../base/common/directory_costs.ts";
import type { InodeId } from "../../base/common/ids.ts";
import { RELAYED_READ, type Usage } from "../../base/telemetry/activity_report.ts";

type QuotaDirectory = { readonly id: InodeId; readonly path: string };

/** See leader/quotas/quota_directories.ts. */
type Directories = {
  accounted(): readonly QuotaDirectory[];
  above(path: string): readonly QuotaDirectory[];
};

export class CostLedger {
  readonly #directories: Directories;
  readonly #costs = new Map<InodeId, Costs>();
  #accounted: ReadonlyMap<string, QuotaDirectory> = new Map();

  constructor(directories: Directories) {
    this.#directories = directories;
  }

  /** Follows the quotas. Must be called regularly. */
  refresh(): void {
    this.#accounted = new Map(this.#directories.accounted().map((one) => [String(one.id), one]));
    for (const id of this.#costs.keys())
      if (!this.#accounted.has(String(id))) this.#costs.delete(id);
  }

  /** Books a row of the usage history. A relayed read is a hit or miss of the peer's row. */
  addReads(directory: string, operation: string, usage: Usage): void {
    if (operation === RELAYED_READ) return;
    for (const costs of this.#costsAbove(directory)) {
      costs.hitBytes += usage.localBytes + usage.peerBytes;
      costs.missBytes += usage.storeBytes;
    }
  }

  /** Books the increase of a process's count, which is for the nearest directory only. */
  addRequests(tags: ReadonlyMap<string, string>, amount: number): void {
    const directory = this.#accounted.get(tags.get("directory") ?? "");
    const cost = STORE_COSTS.find((known) => known === tags.get("cost"));
    if (directory === undefined || cost === undefined) return;
    for (const costs of this.#costsAbove(directory.path)) costs[cost] += amount;
  }

  /** Sorted by path. */
  list(): readonly DirectoryCosts[] {
    return Array.from(this.#accounted.values(), ({ id, path }) => ({
      ...{ id: String(id), path },
      ...(this.#costs.get(id) ?? new Costs()),
    })).sort((one, other) => (one.path < other.path ? -1 : 1));
  }

  #costsAbove(path: string): readonly Costs[] {
    if (this.#accounted.size === 0) return [];
    return this.#directories
      .above(path)
      .filter(({ id }) => this.#accounted.has(String(id)))
      .map(({ id }) => this.#costs.getOrInsertComputed(id, () => new Costs()));
  }
}
