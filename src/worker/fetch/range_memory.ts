/**
 * The memory of ranges that are being fetched, or wait for their readers.
 * @module
 */
import { invariant } from "../../common/invariant.ts";
import { PAGE_BYTES } from "../../common/limits.ts";

/** The size of the buffer for a range. Few sizes make buffers reusable. */
export function bufferBytesOf(lengthBytes: number): number {
  return Math.max(PAGE_BYTES, 2 ** Math.ceil(Math.log2(lengthBytes)));
}

export class RangeMemory {
  readonly budgetBytes: number;
  #usedBytes = 0;
  /** Free buffers by size: a new one costs a page fault for each 4 KiB. */
  readonly #free = new Map<number, WeakRef<Buffer>[]>();

  constructor(budgetBytes: number) {
    this.budgetBytes = budgetBytes;
  }

  get freeBytes(): number {
    return this.budgetBytes - this.#usedBytes;
  }

  take(lengthBytes: number): Buffer {
    const sizeBytes = bufferBytesOf(lengthBytes);
    invariant(sizeBytes <= this.freeBytes, "fetched ranges stay within their budget");
    this.#usedBytes += sizeBytes;
    const free = this.#free.get(sizeBytes) ?? [];
    let buffer: Buffer | undefined;
    while (buffer === undefined && free.length > 0) buffer = free.pop()?.deref();
    return buffer ?? Buffer.allocUnsafeSlow(sizeBytes);
  }

  release(buffer: Buffer): void {
    this.#usedBytes -= buffer.length;
    invariant(this.#usedBytes >= 0, "a range's memory is released once");
    const free = this.#free.get(buffer.length) ?? [];
    free.push(new WeakRef(buffer));
    this.#free.set(buffer.length, free);
  }
}
