/**
 * Measures the clock of a store, so that its timestamps are compared only with its own time.
 * @module
 */
import type { UnderFileSystem } from "./under_file_system.ts";

/** HTTP dates are whole seconds. */
const DATE_PRECISION_MS = 1000;

/** Changes when this host's clock steps. */
const hostOriginMs = () => Date.now() - performance.now();

export class StoreClock {
  #reading: { readonly offsetMs: number; readonly originMs: number } | null = null;

  /** How far the store's clock is ahead of this host's; null without a reading since a step. */
  get offsetMs(): number | null {
    const reading = this.#reading;
    const isValid = reading && Math.abs(hostOriginMs() - reading.originMs) < DATE_PRECISION_MS;
    return isValid ? reading.offsetMs : null;
  }

  /**
   * Takes the smallest offset that explains a reading.
   * @param storeMs read between `askedMs` and now, and rounded down; NaN: none
   */
  note(storeMs: number, askedMs: number): void {
    if (Number.isNaN(storeMs)) return;
    const [leastMs, mostMs] = [storeMs - Date.now(), storeMs + DATE_PRECISION_MS - askedMs];
    this.#reading = { offsetMs: Math.min(Math.max(0, leastMs), mostMs), originMs: hostOriginMs() };
  }
}

/**
 * The offset to add to a time before comparing it with the store's timestamps.
 * @param skewMs how far this host's clock is ahead of the one that gave the time
 */
export async function clockOffsetOf(store: UnderFileSystem, skewMs = 0): Promise<number> {
  const { clock } = store.capabilities;
  return clock === undefined ? 0 : (await clock.clockOffsetMs()) + skewMs;
}
