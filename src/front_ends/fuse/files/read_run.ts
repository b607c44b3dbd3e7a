/**
 * Decides when adjacent reads of a file are worth a stream. Pure.
 *
 * A stream fetches over 10 MiB, however soon its reader stops. A run from the start of a file
 * mostly goes on to its end. One that follows a seek is often a column's chunk, and the kernel
 * splits even one unaligned read into several.
 * @module
 */

const MiB = 1024 * 1024;
/** The kernel leaves out cached pages, and its parallel requests may come in another order. */
const GAP_BYTES_MAX = { ahead: MiB, behind: 4 * MiB };
/** A count, not a length, since each costs a request to a worker. */
const READS_AFTER_SEEK = 8;

export class ReadRun {
  #startBytes = Infinity;
  #endBytes = Infinity;
  #readCount = 0;

  /** @returns whether a stream should begin at this read */
  noteRead(startBytes: number, endBytes: number): boolean {
    const gapBytes = startBytes - this.#endBytes;
    const isNear = gapBytes <= GAP_BYTES_MAX.ahead && gapBytes >= -GAP_BYTES_MAX.behind;
    if (!isNear || startBytes <= this.#startBytes) {
      [this.#startBytes, this.#endBytes, this.#readCount] = [startBytes, endBytes, 1];
      return false;
    }
    this.#endBytes = Math.max(this.#endBytes, endBytes);
    if (gapBytes < 0) return false;
    this.#readCount += 1;
    return this.#startBytes === 0 || this.#readCount > READS_AFTER_SEEK;
  }
}
