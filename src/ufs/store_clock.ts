/**
 * Measures the clock of a store, so that its timestamps are compared only with its own time.
 * @module
 */
import type { UnderFileSystem } from "./under_file_system.ts";

/** HTTP dates are whole seconds. */
const DATE_PRECISION_MS = 1000;

export class StoreClock {
  /** How far the store's clock is ahead of this host's; null before the first reading. */
  offsetMs: number | null = null;

  /**
   * Takes the smallest offset that explains a reading.
   * @param storeMs read between `askedMs` and now, and rounded down; NaN: none
   */
  note(storeMs: number, askedMs: number): void {
    if (Number.isNaN(storeMs)) return;
    const [leastMs, mostMs] = [storeMs - Date.now(), storeMs + DATE_PRECISION_MS - askedMs];
    this.offsetMs = Math.min(Math.max(0, leastMs), mostMs);
  }
}

/** The offset to add to a time of this host before comparing it with the store's timestamps. */
export async function clockOffsetOf(store: UnderFileSystem): Promise<number> {
  return (await store.capabilities.clock?.clockOffsetMs()) ?? 0;
}
