/**
 * Decides which block moves to another directory next: cold blocks down when their tier is nearly
 * full, hot blocks up, and blocks out of directories that fail.
 *
 * Pure. A tier whose use passes its high watermark is emptied to the low one, its coldest blocks
 * first; the lowest tier has no watermarks, because its blocks are evicted only when their space is
 * needed. A hot block moves up while the higher tier is filled to at most `promoteRatio`. When it
 * is fuller than that, its cold blocks free space first (`isAligned`). Pinned blocks stay where
 * they are, except in a directory that fails. Where blocks are synced, one that may be the only
 * copy leaves the disks for memory only from a directory that fails.
 * @module
 */
import { isPartialId } from "../../base/common/ids.ts";
import type { BlockEntry, Placement, Questions } from "./block_entry.ts";
import type { SearchTimes, StorageTiers } from "./storage_tiers.ts";

/** Shares of a tier's capacity. */
export type Watermarks = { readonly high: number; readonly low: number };

/** When hot blocks move up. */
export type Promotion = {
  readonly isPromoted: boolean;
  /** Share of a tier that may be in use after a block moved up into it. */
  readonly promoteRatio: number;
  readonly isAligned: boolean;
};

export type MovePolicy = Promotion & {
  /** For each tier, the highest first. */
  readonly watermarks: readonly Watermarks[];
  /** Whether blocks on disks are to survive a power cut. */
  readonly isSynced: boolean;
};

/** Space is charged in the new directory, and `entry.isMoving` is set. */
export type Move = {
  readonly kind: "move";
  readonly entry: BlockEntry;
  readonly placement: Placement;
};

/** Blocks of a tier that are tried before it counts as stuck. */
const TRIES_MAX = 16;
/** A block that could not be moved, and a tier that could not be emptied, rest for this long. */
const REST_MS = 10_000;

export class TierMoves {
  readonly #tiers: StorageTiers;
  readonly #policy: MovePolicy;
  /** Tiers between their watermarks that are being emptied. */
  readonly #emptied = new Set<number>();
  readonly #restingTiers = new Map<number, number>();
  readonly #restingBlocks = new WeakMap<BlockEntry, number>();

  constructor(tiers: StorageTiers, policy: MovePolicy) {
    this.#tiers = tiers;
    this.#policy = policy;
  }

  /** Notes that a block could not be moved. */
  rest(entry: BlockEntry, nowMs: number): void {
    this.#restingBlocks.set(entry, nowMs + REST_MS);
  }

  /** The next move; null when each block lies where it should. */
  next(times: SearchTimes): Move | Questions | null {
    return this.#leaveClosed(times) ?? this.#moveDown(times) ?? this.#moveUp(times);
  }

  #canMove(entry: BlockEntry, nowMs: number): boolean {
    return (
      entry.isListed &&
      entry.isInspected &&
      !isPartialId(entry.id) &&
      entry.users === 0 &&
      !entry.isMoving &&
      (this.#restingBlocks.get(entry) ?? 0) <= nowMs
    );
  }

  #canLeaveTier(entry: BlockEntry, nowMs: number): boolean {
    return this.#canMove(entry, nowMs) && !entry.isProtected(nowMs) && !this.#tiers.isPinned(entry);
  }

  /** Open directories of the levels that are wanted, from the highest tier to the lowest. */
  #directories(isWanted: (level: number) => boolean): readonly number[] {
    const { quotas } = this.#tiers;
    return quotas.all.filter((index) => !quotas.isClosed(index) && isWanted(quotas.levelOf(index)));
  }

  /** Whether a move would give a block that survives a power cut to memory, which does not. */
  #endangers(entry: BlockEntry, to: number): boolean {
    if (!this.#policy.isSynced || entry.isExpendable) return false;
    const { quotas } = this.#tiers;
    return !quotas.isMemory(entry.directory) && quotas.isMemory(to);
  }

  /** Open directories of higher tiers that a block may move to. */
  #above(entry: BlockEntry): readonly number[] {
    const own = this.#tiers.quotas.levelOf(entry.directory);
    return this.#directories((level) => level < own).filter((to) => !this.#endangers(entry, to));
  }

  #leaveClosed(times: SearchTimes): Move | Questions | null {
    const { quotas } = this.#tiers;
    if (!quotas.hasClosed) return null;
    for (const entry of this.#tiers.entries()) {
      if (!quotas.isClosed(entry.directory) || !this.#canMove(entry, times.nowMs)) continue;
      // Higher tiers come last: a RAM disk is emptied when the host is switched off for a new disk.
      const own = quotas.levelOf(entry.directory);
      const into = (isWanted: (level: number) => boolean) =>
        this.#tiers.reserveMove(entry, this.#directories(isWanted), "any", times);
      const placement = into((level) => level >= own) ?? into((level) => level < own);
      if (placement !== null) return asMove(entry, placement);
      this.rest(entry, times.nowMs);
    }
    return null;
  }

  #moveDown(times: SearchTimes): Move | Questions | null {
    for (let level = 0; level < this.#policy.watermarks.length - 1; level++) {
      if (!this.#isEmptied(level) || (this.#restingTiers.get(level) ?? 0) > times.nowMs) continue;
      const lower = this.#directories((other) => other > level);
      let tries = 0;
      for (const entry of this.#tiers.idle()) {
        if (this.#tiers.quotas.levelOf(entry.directory) !== level) continue;
        if (!this.#canLeaveTier(entry, times.nowMs)) continue;
        const placement = this.#tiers.reserveMove(entry, lower, "colder", times);
        if (placement !== null) return asMove(entry, placement);
        if (++tries === TRIES_MAX) break;
      }
      this.#emptied.delete(level);
      this.#restingTiers.set(level, times.nowMs + REST_MS);
    }
    return null;
  }

  #isEmptied(level: number): boolean {
    const { capacityBytes, usedBytes } = this.#tiers.quotas.usageOf(level);
    const { high, low } = this.#policy.watermarks[level] ?? { high: 1, low: 1 };
    if (usedBytes > high * capacityBytes) this.#emptied.add(level);
    if (usedBytes <= low * capacityBytes) this.#emptied.delete(level);
    return this.#emptied.has(level);
  }

  #moveUp(times: SearchTimes): Move | Questions | null {
    if (!this.#policy.isPromoted) return null;
    const hot = this.#tiers.hot();
    const blocks = hot.filter(
      (entry) =>
        !entry.isAnsweredSince(times.askBeforeMs) &&
        this.#tiers.quotas.all.some((to) => this.#endangers(entry, to)),
    );
    if (blocks.length > 0) return { kind: "asking", blocks };
    for (const entry of hot) {
      if (this.#canLeaveTier(entry, times.nowMs)) {
        const placement = this.#placeAbove(entry, times);
        if (placement !== null) return asMove(entry, placement);
        const demotion = this.#policy.isAligned ? this.#freeSpaceAbove(entry, times) : null;
        if (demotion !== null) return demotion;
      }
      // A block in use is noted as hot again when its last reader leaves.
      this.#tiers.setHot(entry, false);
    }
    return null;
  }

  #placeAbove(entry: BlockEntry, times: SearchTimes): Placement | Questions | null {
    const { quotas } = this.#tiers;
    const higher = this.#above(entry).filter((index) => {
      const { capacityBytes, usedBytes } = quotas.usageOf(quotas.levelOf(index));
      return usedBytes + entry.lengthBytes <= this.#policy.promoteRatio * capacityBytes;
    });
    return this.#tiers.reserveMove(entry, higher, "none", times);
  }

  /** Empties the highest tier that could hold the block, and moves its first block down. */
  #freeSpaceAbove(entry: BlockEntry, times: SearchTimes): Move | Questions | null {
    const { quotas } = this.#tiers;
    const above = this.#above(entry).find((index) => quotas.canEverTake(index, entry.lengthBytes));
    if (above === undefined) return null;
    this.#emptied.add(quotas.levelOf(above));
    return this.#moveDown(times);
  }

  /**
   * A move that helps to free space for a writer, when no block may be evicted: files that are not
   * persisted move to directories with free space.
   * @param candidates space is made in the one of them that has most
   */
  forSpace(sizeBytes: number, candidates: readonly number[], times: SearchTimes): Move | null {
    const { quotas } = this.#tiers;
    const [target] = candidates
      .filter((index) => !quotas.isClosed(index) && quotas.canEverTake(index, sizeBytes))
      .sort((a, b) => quotas.freeBytes(b) - quotas.freeBytes(a));
    if (target === undefined) return null;
    const others = this.#directories(() => true).filter((index) => index !== target);
    const missing = sizeBytes - quotas.freeBytes(target);
    const elsewhere = others.reduce((sum, index) => sum + Math.max(0, quotas.freeBytes(index)), 0);
    if (missing <= 0 || elsewhere < missing) return null;
    for (const entry of this.#tiers.idle()) {
      if (entry.directory !== target || !this.#canLeaveTier(entry, times.nowMs)) continue;
      const safe = others.filter((to) => !this.#endangers(entry, to));
      const placement = this.#tiers.reserveMove(entry, safe, "none", times);
      if (placement?.kind === "placed") return { kind: "move", entry, placement };
    }
    return null;
  }
}

function asMove(entry: BlockEntry, placement: Placement | Questions): Move | Questions {
  return placement.kind === "asking" ? placement : { kind: "move", entry, placement };
}
