/**
 * The latest receipts (common/staging.ts) of this worker for Alluxio's clients. Those before 2.9.3
 * do not forward a receipt, so the leader asks for it when they complete the file.
 * @module
 */

/** Both exceed what writers can have between their last byte and their completion. */
const RECEIPTS_MAX = 512;
const BYTES_MAX = 128 * 1024 * 1024;

export class Receipts {
  /** By file id, the oldest first. */
  readonly #receipts = new Map<bigint, string>();
  #sizeBytes = 0;

  get(fileId: bigint): string | undefined {
    return this.#receipts.get(fileId);
  }

  set(fileId: bigint, receipt: string): void {
    this.#delete(fileId);
    this.#receipts.set(fileId, receipt);
    this.#sizeBytes += receipt.length;
    for (const oldest of this.#receipts.keys()) {
      if (this.#receipts.size <= RECEIPTS_MAX && this.#sizeBytes <= BYTES_MAX) break;
      this.#delete(oldest);
    }
  }

  #delete(fileId: bigint): void {
    this.#sizeBytes -= this.#receipts.get(fileId)?.length ?? 0;
    this.#receipts.delete(fileId);
  }
}
