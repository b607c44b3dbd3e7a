/**
 * A PUT that is cut off unless the leader keeps renewing its lease (`PUT_LEASE_MS`).
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import { mark } from "../../base/common/marks.ts";
import { PUT_LEASE_MS } from "../../base/common/staging.ts";
import type { Timer, Timers } from "../../base/world/ports.ts";
import { orTimeout } from "../../base/world/waiting.ts";

const RENEW_MS = PUT_LEASE_MS / 6;

export class LeasedPut {
  readonly #timers: Timers;
  readonly #abort = new AbortController();
  readonly #etag: Promise<string>;
  #expiry: Timer | null = null;

  constructor(timers: Timers, send: (signal: AbortSignal) => Promise<string>) {
    this.#timers = timers;
    this.#etag = send(this.#abort.signal).catch((cause: unknown) => {
      if (!this.#abort.signal.aborted) throw cause;
      const message = "The leader has not renewed the lease of an upload";
      throw new RockpoolError("UNAVAILABLE", message, "It is tried again", { cause });
    });
  }

  /**
   * @param ageMs since this worker asked for the lease
   * @returns the etag; null when the next renewal is due
   */
  async renew(ageMs: number): Promise<string | null> {
    this.#expiry?.cancel();
    this.#expiry = this.#timers.after(Math.max(0, PUT_LEASE_MS - ageMs), () => {
      mark("persist.leaseExpired");
      this.cancel();
    });
    const etag = this.#etag.finally(() => this.#expiry?.cancel());
    return orTimeout(etag, RENEW_MS, { timers: this.#timers });
  }

  cancel(): void {
    this.#abort.abort();
  }
}
