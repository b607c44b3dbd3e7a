/**
 * Entries that the main thread has received and not applied yet. Their number is limited. Pure.
 * @module
 */
import type { LogIndex } from "../../base/common/ids.ts";

const BYTES_MAX = 8 * 1024 * 1024;

export class Unapplied {
  #batches: { readonly lastIndex: LogIndex; readonly sizeBytes: number }[] = [];
  #bytes = 0;

  get isFull(): boolean {
    return this.#bytes > BYTES_MAX;
  }

  /** Null when everything is applied. */
  get lastIndex(): LogIndex | null {
    return this.#batches.at(-1)?.lastIndex ?? null;
  }

  given(lastIndex: LogIndex, sizeBytes: number): void {
    this.#batches.push({ lastIndex, sizeBytes });
    this.#bytes += sizeBytes;
  }

  appliedThrough(index: LogIndex): void {
    for (let head = this.#batches[0]; head !== undefined; head = this.#batches[0]) {
      if (head.lastIndex > index) break;
      this.#batches.shift();
      this.#bytes -= head.sizeBytes;
    }
  }

  clear(): void {
    this.#batches = [];
    this.#bytes = 0;
  }
}
