/**
 * Receives the chunks of a block ahead of their reader, so that its connection works beside those
 * of the blocks before it.
 * @module
 */

import { CHUNK_BYTES } from "../../common/limits.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import type { Payload } from "../../data_plane/payload.ts";

export type Chunks = AsyncGenerator<Payload, void, undefined>;

export class BufferedChunks {
  readonly #source: Chunks;
  /** Calls of `next` that the reader has yet to take. Only the last may be pending. */
  readonly #ahead: Promise<IteratorResult<Payload, void>>[] = [];
  #countMax = 0;
  #isPending = false;

  constructor(source: Chunks) {
    this.#source = source;
  }

  /** Begins to read, and keeps up to so many chunks while the buffer pool has room. */
  readAhead(countMax: number): void {
    this.#countMax = countMax;
    this.#request();
  }

  next(): Promise<IteratorResult<Payload, void>> {
    const next = this.#ahead.shift() ?? this.#source.next();
    if (this.#countMax > 1) this.#topUp();
    return next;
  }

  #request(): void {
    const next = this.#source.next();
    this.#ahead.push(next);
    this.#isPending = true;
    const onChunk = ({ done }: IteratorResult<Payload, void>) => {
      this.#isPending = done === true;
      this.#topUp();
    };
    next.then(onChunk, () => {}); // thrown when the reader gets there
  }

  #topUp(): void {
    const isWanted = !this.#isPending && this.#countMax > 1 && this.#ahead.length < this.#countMax;
    if (isWanted && dataPlane().pool.hasSpare(CHUNK_BYTES)) this.#request();
  }

  close(): void {
    this.#countMax = 0;
    for (const next of this.#ahead.splice(0))
      next.then(({ value }) => value?.release()).catch(() => undefined);
    this.#source.return().catch(() => undefined);
  }
}
