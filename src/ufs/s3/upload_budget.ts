/**
 * Memory for parallel uploads, shared by all writers of a process.
 *
 * A writer owns the buffer of one part. To fill another one while that is being sent, it reserves
 * memory here. When none is left it waits for its own parts, never for those of others, so a store
 * that hangs cannot stop uploads to other stores.
 * @module
 */

const DEFAULT_BYTES = 128 * 1024 * 1024;

export class UploadBudget {
  #freeBytes: number;

  constructor(capacityBytes = DEFAULT_BYTES) {
    this.#freeBytes = capacityBytes;
  }

  /** Reserves memory until `use` has settled. @returns false when not enough is free */
  tryReserve(sizeBytes: number, use: Promise<unknown>): boolean {
    if (sizeBytes > this.#freeBytes) return false;
    this.#freeBytes -= sizeBytes;
    const release = () => {
      this.#freeBytes += sizeBytes;
    };
    use.then(release, release);
    return true;
  }
}
