/**
 * Chooses the length of the chunks that a client asks workers for. Pure.
 *
 * Each chunk costs every thread on its way about as much CPU as a copy of 1 MiB. But a reader gets
 * no byte of a chunk before its last one, and a source that is silent for long is hedged. So chunks
 * are long only while streams are fast.
 * @module
 */
import { LONG_CHUNK_BYTES } from "../../base/common/limits.ts";

/** A long chunk must take no more than this. */
const CHUNK_MS = 250;
/** Shorter reads may have come from the buffers of sockets, and do not show the rate. */
const SAMPLE_BYTES_MIN = 2 * LONG_CHUNK_BYTES;

export class ChunkSize {
  #isLong = false;

  get isLong(): boolean {
    return this.#isLong;
  }

  /** Notes a read that has got no chunk for long. */
  noteStall(): void {
    this.#isLong = false;
  }

  /** @param waitedMs for all chunks of the read, without the pauses of its reader */
  noteRead(lengthBytes: number, waitedMs: number): void {
    if (lengthBytes < SAMPLE_BYTES_MIN) return;
    this.#isLong = waitedMs <= (CHUNK_MS * lengthBytes) / LONG_CHUNK_BYTES;
  }
}
