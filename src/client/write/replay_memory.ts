/**
 * Limits the memory for unfinished writes. A client keeps their bytes, to send them to another
 * worker if the first one is lost. Pure.
 * @module
 */
import { invariant } from "../../common/invariant.ts";

/** Alluxio's `alluxio.user.streaming.writer.chunk.size.bytes`. */
export const CHUNK_BYTES = 1024 * 1024;
/** Four blocks of the default size. */
const MEMORY_BYTES = 256 * 1024 * 1024;
/** Messages that are used again, of 1 MiB each. */
const SPARE_MAX = 32;

/** The memory that all streams of a client share for bytes that they may have to send again. */
export class ReplayMemory {
  #leftBytes = MEMORY_BYTES;
  /** New memory for each chunk would cost as much as sending it, by page faults and collections. */
  readonly #spare: Buffer[] = [];

  /** @returns false when there is not enough left */
  take(bytes: number): boolean {
    if (bytes > this.#leftBytes) return false;
    this.#leftBytes -= bytes;
    return true;
  }

  giveBack(bytes: number): void {
    this.#leftBytes += bytes;
    invariant(this.#leftBytes <= MEMORY_BYTES, "replay memory is released once");
  }

  /** Memory of a whole chunk's message that nobody needs any more. */
  spare(): Buffer | undefined {
    return this.#spare.pop();
  }

  /** @param memory of a chunk whose receivers have said that they have all bytes */
  recycle(memory: Buffer): void {
    const isWhole = memory.length >= CHUNK_BYTES;
    if (isWhole && this.#spare.length < SPARE_MAX) this.#spare.push(memory);
  }
}
