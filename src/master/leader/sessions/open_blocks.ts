/**
 * Keeps the blocks of replaced and removed files on their workers while clients have them open.
 *
 * Opens are not journaled. Each session reports its open blocks every second, and a removed block
 * is kept until every session has reported since, or has ended. Soft state of one term.
 * @module
 */
import type { BlockId } from "../../../base/common/ids.ts";

/** Sweeps for which every removed block is kept; an open or a report may still be on its way. */
const GRACE_SWEEPS = 4;

/** `blockIds` is null before the session's first report to this leader. */
type Report = { readonly blockIds: readonly BlockId[] | null; ageSweeps: number };

export class OpenBlocks {
  /** The latest of each session. */
  readonly #reports = new Map<bigint, Report>();
  /** The union of the reports, made when it is needed. */
  #open: Set<BlockId> | "unknown" | null = null;
  /** Blocks that were removed, each with the count of sweeps before that; the oldest first. */
  readonly #removed = new Map<BlockId, number>();
  #sweepCount = 0;

  report(sessionId: bigint, blockIds: readonly BlockId[] | null): void {
    this.#reports.set(sessionId, { blockIds, ageSweeps: 0 });
    this.#open = null;
  }

  forget(sessionId: bigint): void {
    if (!this.#reports.delete(sessionId)) return;
    this.#open = null;
    if (this.#reports.size === 0) this.#removed.clear();
  }

  removed(blockIds: readonly BlockId[]): void {
    if (this.#reports.size === 0) return;
    for (const id of blockIds) {
      this.#removed.delete(id);
      this.#removed.set(id, this.#sweepCount);
    }
  }

  sweep(): void {
    let silentSweeps = 0;
    for (const report of this.#reports.values())
      silentSweeps = Math.max(silentSweeps, report.ageSweeps++);
    this.#sweepCount++;
    for (const [id, sweep] of this.#removed) {
      if (this.#sweepCount - sweep < GRACE_SWEEPS + silentSweeps) break;
      this.#removed.delete(id);
    }
  }

  mayBeOpen(blockId: BlockId): boolean {
    this.#open ??= this.#union();
    if (this.#open === "unknown" || this.#open.has(blockId)) return true;
    return this.#removed.has(blockId);
  }

  #union(): Set<BlockId> | "unknown" {
    const reports = Array.from(this.#reports.values(), ({ blockIds }) => blockIds);
    return reports.includes(null) ? "unknown" : new Set(reports.flatMap((ids) => ids ?? []));
  }
}
