/**
 * Limits the memory for unfinished writes. A client keeps their bytes, to send them to another
 * worker if the first one is lost. Pure.
 * @module
 */
import { invariant } from "../../base/common/invariant.ts";

/** Four blocks of the default size. */
const MEMORY_BYTES = 256 * 1024 * 1024;

/** The memory that all streams of a client share for bytes that they may have to send again. */
export class ReplayMemory {
  #leftBytes = MEMORY_BYTES;

  /** @returns false when there is not enough left */
  take(bytes: number): boolean {
    if (bytes > this.#leftBytes) return false;
    this.#leftBytes -= bytes;
    return true;
  }

  giveBack(bytes: number): void {
    this.#leftBytes += bytes;
    invariant(this.#leftBytes <= MEMORY_BYTES, "replay memory is released once");
  }
}
