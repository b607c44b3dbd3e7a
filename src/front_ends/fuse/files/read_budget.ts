/**
 * Bounds the memory that all open files of a mount hold for coming reads.
 *
 * A reader that gets none reads exactly what the kernel asks for. Only idle buffers are taken away:
 * with more active readers than fit, each would otherwise discard what another has fetched.
 * @module
 */
import { TransientMap } from "../../../base/common/transient_map.ts";
import { CLIENT_BUDGET_BYTES } from "../../../data_plane/current_plane.ts";
import { MemoryShare, shareOf } from "../../../data_plane/memory_shares.ts";

const IDLE_MS = 2000;

export interface Buffering {
  readonly isReading: boolean;
  /** Must call `release`. */
  dropBuffer(): void;
}

export class ReadBudget {
  /** Least recently used first. */
  readonly #grants = new TransientMap<
    Buffering,
    { readonly bytes: number; readonly usedMs: number }
  >();
  readonly #share: MemoryShare;

  constructor(budgetBytes: number) {
    this.#share = new MemoryShare(budgetBytes);
  }

  /** Takes or renews a reader's share. @returns false when active readers have it all */
  use(reader: Buffering, bytes: number, nowMs = performance.now()): boolean {
    this.release(reader);
    for (const [other, { usedMs }] of this.#grants.entries()) {
      if (bytes <= this.#share.freeBytes || nowMs - usedMs < IDLE_MS) break;
      if (!other.isReading) other.dropBuffer();
    }
    if (!this.#share.take(bytes)) return false;
    this.#grants.set(reader, { bytes, usedMs: nowMs });
    return true;
  }

  release(reader: Buffering): void {
    this.#share.giveBack(this.#grants.get(reader)?.bytes ?? 0);
    this.#grants.delete(reader);
  }
}

/** Separate, so that streams never cost an open small file its bytes. */
export class ReadBudgets {
  readonly streams: ReadBudget;
  readonly smallFiles: ReadBudget;

  /** @param memoryBytes the budget of the process */
  constructor(memoryBytes = CLIENT_BUDGET_BYTES) {
    const totalBytes = shareOf("readAhead", memoryBytes);
    this.streams = new ReadBudget(0.75 * totalBytes);
    this.smallFiles = new ReadBudget(0.25 * totalBytes);
  }
}
