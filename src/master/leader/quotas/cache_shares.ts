/**
 * Divides the directories' shares of the cache among the workers, by what each has of their files.
 *
 * The shares are journaled (model/quota.ts). The workers' reports are soft state; they come again
 * within a second. A file is in the share of the nearest directory above it that has one.
 * @module
 */
import { reservableBytesOf } from "../../../base/common/cache_room.ts";
import type { InodeId, WorkerId } from "../../../base/common/ids.ts";
import type { Path } from "../../../base/common/path.ts";
import type { BlockMaster } from "../../model/api.ts";
import type { LeaderParts } from "../leader_parts.ts";
import { QuotaDirectories, type QuotaDirectory } from "./quota_directories.ts";

export type Share = { readonly id: InodeId; readonly path: Path; readonly bytes: number };
export type ShareUse = { readonly directoryId: InodeId; readonly bytes: number };

type Parts = Pick<LeaderParts, "state" | "world"> & {
  readonly workers: Pick<BlockMaster, "workers">;
};

export const sum = (numbers: readonly number[]) => numbers.reduce((total, one) => total + one, 0);

const hasShare = ({ quota }: QuotaDirectory) => quota.cacheBytes !== undefined;

export class CacheShares {
  readonly directories: QuotaDirectories;
  readonly #parts: Parts;
  readonly #uses = new Map<WorkerId, ReadonlyMap<InodeId, number>>();

  constructor(parts: Parts) {
    this.#parts = parts;
    this.directories = new QuotaDirectories(parts.state, parts.world.clock);
  }

  list(): readonly Share[] {
    return this.directories
      .list()
      .filter(hasShare)
      .map(({ id, path, quota }) => ({ id, path, bytes: quota.cacheBytes ?? 0 }));
  }

  /** The directory whose share has a path; null for none. */
  shareAt(path: Path): InodeId | null {
    return this.directories.above(path).find(hasShare)?.id ?? null;
  }

  /** The same for a file, which may be open and have no name yet. */
  shareOf(fileId: InodeId): InodeId | null {
    const path = this.directories.pathOfFile(fileId);
    return path === null ? null : this.shareAt(path);
  }

  /** The capacity of each worker that takes blocks. */
  capacities(): readonly number[] {
    return this.#inService().map(({ tiers }) => sum(tiers.map((tier) => tier.capacityBytes)));
  }

  /** The space for all shares and pins together. */
  reservableBytes(): number {
    return sum(this.capacities().map(reservableBytesOf));
  }

  /** What the workers have of each share's files. */
  cachedBytes(): ReadonlyMap<InodeId, number> {
    const inService = new Set(this.#inService().map(({ id }) => id));
    const sums = new Map<InodeId, number>();
    for (const [workerId, uses] of this.#uses)
      if (!inService.has(workerId)) this.#uses.delete(workerId);
      else for (const [id, bytes] of uses) sums.set(id, (sums.get(id) ?? 0) + bytes);
    return sums;
  }

  /**
   * Notes a worker's report. Below its share, a directory may take all the rest on any worker, so
   * uneven data is kept. If several workers take it at once, the next reports correct that.
   */
  allowancesFor(workerId: WorkerId, uses: readonly ShareUse[]) {
    const own = new Map(uses.map(({ directoryId, bytes }) => [directoryId, bytes]));
    this.#uses.set(workerId, own);
    const cached = this.cachedBytes();
    return this.list().map(({ id, bytes: shareBytes }) => {
      const [ownBytes, allBytes] = [own.get(id) ?? 0, cached.get(id) ?? 0];
      const allowedBytes =
        allBytes <= shareBytes
          ? ownBytes + shareBytes - allBytes
          : Math.ceil((ownBytes * shareBytes) / allBytes);
      return { directoryId: id, shareBytes, allowedBytes };
    });
  }

  #inService() {
    const all = this.#parts.workers.workers();
    return all.filter(({ isLive, isDecommissioned }) => isLive && !isDecommissioned);
  }
}
