/**
 * Divides a process's one memory budget, `rockpool.data.memory`. Pure.
 *
 * A share is the most that one use may hold. Shares overlap, since a process seldom does everything
 * at once; when it does, the pool slows all of them down (buffer_pool.ts).
 * @module
 */
import { invariant } from "../base/common/invariant.ts";

const SHARES = {
  /** Bytes that a client has received before its reader has asked for them. */
  readAhead: 1 / 2,
  /** Bytes that a client's writers keep, to send them again if their worker is lost. */
  replay: 1 / 2,
  /** A worker's ranges on their way from stores and peers. */
  fetch: 2 / 5,
  /** Parts that are sent to object stores in parallel. */
  upload: 1 / 5,
  /** Connections and transfers of edge clients. */
  edge: 4 / 5,
};

/** A block of the default size. With less, no large write could move to another worker. */
const REPLAY_BYTES_MIN = 64 * 1024 * 1024;

export type MemoryUse = keyof typeof SHARES;

export function shareOf(use: MemoryUse, budgetBytes: number): number {
  const bytes = Math.floor(SHARES[use] * budgetBytes);
  return use === "replay" ? Math.max(bytes, Math.min(budgetBytes, REPLAY_BYTES_MIN)) : bytes;
}

/** Counts the bytes of one use. Nobody waits for them: a caller that gets none does without. */
export class MemoryShare {
  readonly #capacityBytes: number;
  #freeBytes: number;

  constructor(capacityBytes: number) {
    this.#capacityBytes = capacityBytes;
    this.#freeBytes = capacityBytes;
  }

  get freeBytes(): number {
    return this.#freeBytes;
  }

  /** @returns false when not enough is free */
  take(bytes: number): boolean {
    if (bytes > this.#freeBytes) return false;
    this.#freeBytes -= bytes;
    return true;
  }

  giveBack(bytes: number): void {
    this.#freeBytes += bytes;
    invariant(this.#freeBytes <= this.#capacityBytes, "memory is given back once");
  }
}
