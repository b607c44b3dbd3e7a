/**
 * Predicts the footers of large files. Readers of Parquet, ORC or ZIP begin at the end, and do so
 * in file after file. So an open can fetch the footer while it waits for the store anyway.
 *
 * A footer that was read earns one prefetch, which bounds the waste when programs differ. Pure.
 * @module
 */
import { SMALL_FILE_BYTES } from "../../../base/common/limits.ts";

const FOOTER_BYTES_MAX = SMALL_FILE_BYTES / 2;
/** As many programs may open files at once. */
const CREDIT_MAX = 32;

export class Footers {
  /** Open files that have not been read yet. */
  readonly #unread = new WeakSet<object>();
  #lengthBytes = 0;
  #credit = 0;

  /** A large file is opened uncached. @returns how many of its last bytes to fetch now */
  noteOpen(file: object): number {
    this.#unread.add(file);
    if (this.#credit === 0) return 0;
    this.#credit -= 1;
    return this.#lengthBytes;
  }

  /** @param restBytes from the start of the read to the end of the file */
  noteRead(file: object, restBytes: number): void {
    if (!this.#unread.delete(file) || restBytes <= 0 || restBytes > FOOTER_BYTES_MAX) return;
    this.#lengthBytes = restBytes;
    this.#credit = Math.min(CREDIT_MAX, this.#credit + 1);
  }
}
