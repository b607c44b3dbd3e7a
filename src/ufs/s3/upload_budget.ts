/**
 * Memory for parallel uploads, shared by all writers of a process.
 *
 * A writer owns the buffer of one part. To fill another one while that is being sent, it reserves
 * memory here. When none is left it waits for its own parts, never for those of others, so a store
 * that hangs cannot stop uploads to other stores.
 * @module
 */

import { MemoryShare } from "../../data_plane/memory_shares.ts";

const DEFAULT_BYTES = 128 * 1024 * 1024;

export class UploadBudget {
  readonly #share: MemoryShare;

  constructor(capacityBytes = DEFAULT_BYTES) {
    this.#share = new MemoryShare(capacityBytes);
  }

  /** Reserves memory until `use` has settled. @returns false when not enough is free */
  tryReserve(sizeBytes: number, use: Promise<unknown>): boolean {
    if (!this.#share.take(sizeBytes)) return false;
    const release = () => this.#share.giveBack(sizeBytes);
    use.then(release, release);
    return true;
  }
}
