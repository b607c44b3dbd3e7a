/**
 * Flow control: the number of bytes that a receiver has room for. Pure.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import { abortable, deferred } from "../../base/world/waiting.ts";

/** Upper limit for credit. No client needs more; one that sends more has a counting error. */
const CREDIT_BYTES_MAX = 256 * 1024 * 1024;

export class Credit {
  #bytes: number;
  #wake: (() => void) | null = null;

  constructor(bytes: number) {
    this.#bytes = Math.min(bytes, CREDIT_BYTES_MAX);
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** True while a sender waits for credit. */
  get isAwaited(): boolean {
    return this.#wake !== null;
  }

  add(bytes: number): void {
    this.#bytes = Math.min(this.#bytes + bytes, CREDIT_BYTES_MAX);
    this.#wake?.();
    this.#wake = null;
  }

  /**
   * Waits until there is enough credit, and uses it. Only one caller may wait. @throws
   * RockpoolError CANCELLED when the signal fires
   */
  async spend(bytes: number, signal: AbortSignal): Promise<void> {
    while (this.#bytes < bytes) {
      const { promise, resolve } = deferred();
      this.#wake = resolve;
      await abortable(promise, signal);
    }
    if (signal.aborted) throw cancelled();
    this.#bytes -= bytes;
  }
}

export function cancelled(): RockpoolError {
  return new RockpoolError("CANCELLED", "The request was given up");
}
