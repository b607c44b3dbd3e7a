/**
 * Tells whether the client of a transfer is below the minimum rate. Only the time in which the
 * process waits for that client counts, so a slow store or worker is never held against it.
 * @module
 */
import type { Clock } from "../../base/world/ports.ts";

export const RATE_MIN_BYTES_PER_S = 16 * 1024;
/** A client may fall this far behind. Speed earns no more, or it could then stall for hours. */
export const GRACE_MS = 30_000;

export class ClientRate {
  readonly #clock: Clock;
  readonly #onBytes: ((bytes: number) => void) | undefined;
  #leadMs = GRACE_MS;
  #awaitedSinceMs: number | null = null;

  constructor(clock: Clock, onBytes?: (bytes: number) => void) {
    this.#clock = clock;
    this.#onBytes = onBytes;
  }

  get isTooLow(): boolean {
    return this.#leadNowMs() < 0;
  }

  /** Whether the process has waited in vain for the whole grace period. */
  get isSilent(): boolean {
    return this.#waitedMs() > GRACE_MS;
  }

  /** The process begins to wait for the client, unless it waits already. */
  wait(): void {
    this.#awaitedSinceMs ??= this.#clock.monotonicMs();
  }

  /** The wait has ended, and the client has sent or taken so many bytes. */
  moved(bytes: number): void {
    const earnedMs = (1000 * bytes) / RATE_MIN_BYTES_PER_S;
    this.#leadMs = Math.max(0, Math.min(GRACE_MS, this.#leadNowMs() + earnedMs));
    this.#awaitedSinceMs = null;
    if (bytes > 0) this.#onBytes?.(bytes);
  }

  #leadNowMs(): number {
    return this.#leadMs - this.#waitedMs();
  }

  #waitedMs(): number {
    const sinceMs = this.#awaitedSinceMs;
    return sinceMs === null ? 0 : this.#clock.monotonicMs() - sinceMs;
  }
}
