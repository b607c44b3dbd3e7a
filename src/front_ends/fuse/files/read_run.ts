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
/** A run after a seek must reach either. The count is for short reads: each costs a request. */
const LONG_RUN = { lengthBytes: 8 * MiB, readCount: 64 };

export class ReadRun {
  #startBytes = Infinity;
  #endBytes = Infinity;
  /** Before `#endBytes` after a short step back. */
  #lastEndBytes = Infinity;
  #readCount = 0;

  /** @returns whether a stream should begin at this read */
  noteRead(startBytes: number, endBytes: number): boolean {
    const gapBytes = startBytes - this.#endBytes;
    const isNear = gapBytes <= GAP_BYTES_MAX.ahead && gapBytes >= -GAP_BYTES_MAX.behind;
    const isForward = gapBytes >= 0 || startBytes === this.#lastEndBytes;
    this.#lastEndBytes = endBytes;
    if (!isNear || startBytes <= this.#startBytes) {
      [this.#startBytes, this.#endBytes, this.#readCount] = [startBytes, endBytes, 1];
      return false;
    }
    this.#endBytes = Math.max(this.#endBytes, endBytes);
    if (!isForward) return false;
    this.#readCount += 1;
    return (
      this.#startBytes === 0 ||
      this.#readCount > LONG_RUN.readCount ||
      startBytes - this.#startBytes >= LONG_RUN.lengthBytes
    );
  }
}
