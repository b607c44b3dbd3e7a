/**
 * The quota of each directory of the worker's tiers, and how much of it is charged.
 *
 * Pure. A closed directory gets no new blocks and keeps those that it has.
 * @module
 */
import { invariant } from "../../base/common/invariant.ts";

/** Medium of RAM disks. */
export const MEMORY = "MEM";

export type DirectorySpec = {
  /** Level of the tier; 0 is the highest. */
  readonly level: number;
  readonly mediumType: string;
  readonly quotaBytes: number;
};

/** Where a client wants a new block. Without space there, it goes elsewhere. */
export type PlacementRequest = {
  /** Level of the tier; negative ones count from the lowest tier, which is -1. */
  readonly level?: number | undefined;
  readonly mediumType?: string | undefined;
  /** How long the block may become: a directory with that much space is preferred. */
  readonly expectedBytes?: number | undefined;
  /** The only directories that may take the block; all when left out. */
  readonly among?: readonly number[] | undefined;
};

type Directory = DirectorySpec & { chargedBytes: number; isClosed: boolean };

export class DirectoryQuotas {
  readonly #directories: readonly Directory[];
  /** Indexes of all directories. */
  readonly all: readonly number[];
  readonly #lowestLevel: number;

  constructor(directories: readonly DirectorySpec[]) {
    invariant(directories.length > 0, "a worker has a directory");
    this.#directories = directories.map((one) => ({ ...one, chargedBytes: 0, isClosed: false }));
    this.all = [...directories.keys()];
    this.#lowestLevel = Math.max(...directories.map(({ level }) => level));
  }

  #at(index: number): Directory {
    const directory = this.#directories[index];
    invariant(directory !== undefined, "a directory's index is one of the worker's");
    return directory;
  }

  /** Capacity and use of one tier, or of all. A closed directory counts only for what it has. */
  usageOf(level: number | null = null): {
    readonly capacityBytes: number;
    readonly usedBytes: number;
  } {
    let [capacityBytes, usedBytes] = [0, 0];
    for (const directory of this.#directories) {
      if (level !== null && directory.level !== level) continue;
      capacityBytes += directory.isClosed ? directory.chargedBytes : directory.quotaBytes;
      usedBytes += directory.chargedBytes;
    }
    return { capacityBytes, usedBytes };
  }

  levelOf(index: number): number {
    return this.#at(index).level;
  }

  mediumOf(index: number): string {
    return this.#at(index).mediumType;
  }

  /** Whether a directory loses its blocks with the power, as its medium says. */
  isMemory(index: number): boolean {
    return this.mediumOf(index) === MEMORY;
  }

  quotaBytes(index: number): number {
    return this.#at(index).quotaBytes;
  }

  chargedBytes(index: number): number {
    return this.#at(index).chargedBytes;
  }

  /**
   * Space left in a directory's quota; negative after the quota was lowered, 0 in a closed
   * directory.
   */
  freeBytes(index: number): number {
    const { quotaBytes, chargedBytes, isClosed } = this.#at(index);
    return isClosed ? 0 : quotaBytes - chargedBytes;
  }

  /** @returns false when the directory was closed already */
  close(index: number): boolean {
    const directory = this.#at(index);
    if (directory.isClosed) return false;
    directory.isClosed = true;
    return true;
  }

  reopen(index: number): void {
    this.#at(index).isClosed = false;
  }

  isClosed(index: number): boolean {
    return this.#at(index).isClosed;
  }

  get hasClosed(): boolean {
    return this.#directories.some(({ isClosed }) => isClosed);
  }

  canTake(index: number, sizeBytes: number): boolean {
    return !this.isClosed(index) && this.freeBytes(index) >= sizeBytes;
  }

  /** Whether the directory could hold so much if it were empty. */
  canEverTake(index: number, sizeBytes: number): boolean {
    const { isClosed, quotaBytes } = this.#at(index);
    return !isClosed && quotaBytes >= sizeBytes;
  }

  charge(index: number, bytes: number): void {
    this.#at(index).chargedBytes += bytes;
  }

  /** Gives back reserved space, or the space of a removed block. */
  release(index: number, bytes: number): void {
    const directory = this.#at(index);
    directory.chargedBytes -= bytes;
    invariant(directory.chargedBytes >= 0, "no directory gives back more than it was charged");
  }

  /**
   * The directory with space that fits the request best: by default the one with the most space in
   * the highest tier that has any. Null when none has so much free.
   */
  best(sizeBytes: number, request: PlacementRequest): number | null {
    let best: number | null = null;
    for (const index of request.among ?? this.all) {
      if (!this.canTake(index, sizeBytes)) continue;
      if (best === null || this.#compare(index, best, request) < 0) best = index;
    }
    return best;
  }

  /** Below 0 when directory `a` fits the request better than `b`. */
  #compare(a: number, b: number, request: PlacementRequest): number {
    const { level: asked = 0, mediumType, expectedBytes = 0 } = request;
    const fromTop = asked < 0 ? this.#lowestLevel + 1 + asked : asked;
    const wanted = Math.min(Math.max(fromTop, 0), this.#lowestLevel);
    const misses = (index: number) => {
      const { level, mediumType: medium } = this.#at(index);
      return [
        Number(mediumType !== undefined && medium !== mediumType),
        Number(this.freeBytes(index) < expectedBytes),
        // Tiers below the wanted one come first, then those above it.
        level >= wanted ? level - wanted : this.all.length + wanted,
        -this.freeBytes(index),
      ];
    };
    const ofB = misses(b);
    const differences = misses(a).map((miss, at) => miss - (ofB[at] ?? 0));
    return differences.find((difference) => difference !== 0) ?? 0;
  }
}
