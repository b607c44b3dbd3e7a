/**
 * Keeps the blocks of replaced and removed files on their workers while clients have them open.
 *
 * Opens are not journaled. Each session reports its open blocks every second, and a removed block
 * is kept until such reports can have come. Soft state of one term.
 * @module
 */
import type { BlockId } from "../../../base/common/ids.ts";

/** Sweeps for which every removed block is kept; more than the time between two reports. */
const GRACE_SWEEPS = 4;

export class OpenBlocks {
  /** By session; null before its first report to this leader. */
  readonly #reports = new Map<bigint, readonly BlockId[] | null>();
  /** The union of the reports, made when it is needed. */
  #open: Set<BlockId> | "unknown" | null = null;
  /** Blocks that were removed, by sweep; the newest first. */
  #removed: Set<BlockId>[] = [new Set()];

  report(sessionId: bigint, blockIds: readonly BlockId[] | null): void {
    this.#reports.set(sessionId, blockIds);
    this.#open = null;
  }

  forget(sessionId: bigint): void {
    if (!this.#reports.delete(sessionId)) return;
    this.#open = null;
    if (this.#reports.size === 0) this.#removed = [new Set()];
  }

  removed(blockIds: readonly BlockId[]): void {
    if (this.#reports.size === 0) return;
    for (const id of blockIds) this.#removed[0]?.add(id);
  }

  sweep(): void {
    this.#removed = [new Set(), ...this.#removed.slice(0, GRACE_SWEEPS - 1)];
  }

  mayBeOpen(blockId: BlockId): boolean {
    this.#open ??= this.#union();
    if (this.#open === "unknown" || this.#open.has(blockId)) return true;
    return this.#removed.some((blocks) => blocks.has(blockId));
  }

  #union(): Set<BlockId> | "unknown" {
    const reports = [...this.#reports.values()];
    return reports.includes(null) ? "unknown" : new Set(reports.flatMap((ids) => ids ?? []));
  }
}
