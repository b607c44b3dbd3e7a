/**
 * Gathers bytes into one payload.
 * @module
 */

import { copyBytes } from "../base/kernels/copy_bytes.ts";
import { dataPlane } from "./current_plane.ts";
import type { Payload } from "./payload.ts";

export class Gatherer {
  readonly #bytesMax: number;
  #buffer: Payload | null = null;
  #lengthBytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get lengthBytes(): number {
    return this.#lengthBytes;
  }

  get isFull(): boolean {
    return this.#lengthBytes === this.#bytesMax;
  }

  /**
   * Takes as many bytes as fit. They are not copied if they are of the pool and fill it at once.
   * @returns their number
   */
  add(bytes: Uint8Array): number {
    const part = bytes.subarray(0, this.#bytesMax - this.#lengthBytes);
    if (part.length === this.#bytesMax) this.#buffer = dataPlane().pool.keep(part);
    else if (part.length > 0) copyBytes(part, this.#bufferFor(part.length), this.#lengthBytes);
    this.#lengthBytes += part.length;
    return part.length;
  }

  /** The buffer grows, so that short files take little memory. */
  #bufferFor(addedBytes: number): Buffer {
    const wantedBytes = this.#lengthBytes + addedBytes;
    if (this.#buffer !== null && wantedBytes <= this.#buffer.length) return this.#buffer.bytes;
    using former = this.#buffer;
    const isLong = wantedBytes >= this.#bytesMax / 8;
    const sizeBytes = isLong ? this.#bytesMax : Math.max(wantedBytes, 4 * this.#lengthBytes);
    this.#buffer = dataPlane().pool.allocate(sizeBytes);
    if (former !== null) copyBytes(former.bytes.subarray(0, this.#lengthBytes), this.#buffer.bytes);
    return this.#buffer.bytes;
  }

  /** Gives the bytes so far away, and begins anew. Null when there are none. */
  take(): Payload | null {
    using buffer = this.#buffer;
    const taken = buffer?.slice(0, this.#lengthBytes) ?? null;
    this.#buffer = null;
    this.#lengthBytes = 0;
    return taken;
  }
}
