/**
 * Receives the chunks of a block ahead of their reader, so that its connection works beside those
 * of the blocks before it.
 * @module
 */

import { CHUNK_BYTES } from "../../base/common/limits.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import type { Payload } from "../../data_plane/payload.ts";

export type Chunks = AsyncGenerator<Payload, void, undefined>;

export class BufferedChunks {
  readonly #source: Chunks;
  /** Calls of `next` that the reader has yet to take. Only the last may be pending. */
  readonly #ahead: Promise<IteratorResult<Payload, void>>[] = [];
  #bytesMax = 0;
  #chunkBytes = CHUNK_BYTES;
  #isPending = false;

  constructor(source: Chunks) {
    this.#source = source;
  }

  /** An estimate, since the last chunk may still be on its way. */
  get bufferedBytes(): number {
    return this.#ahead.length * this.#chunkBytes;
  }

  /** Reads one chunk. */
  begin(): void {
    this.#request();
  }

  /** From now on keeps up to so many bytes, while the buffer pool allows. */
  keepUpTo(bytesMax: number): void {
    this.#bytesMax = bytesMax;
    this.#topUp();
  }

  next(): Promise<IteratorResult<Payload, void>> {
    const next = this.#ahead.shift() ?? this.#source.next();
    this.#topUp();
    return next;
  }

  #request(): void {
    const next = this.#source.next();
    this.#ahead.push(next);
    this.#isPending = true;
    const onChunk = ({ done, value }: IteratorResult<Payload, void>) => {
      this.#isPending = done === true;
      this.#chunkBytes = Math.max(this.#chunkBytes, value?.length ?? 0);
      this.#topUp();
    };
    next.then(onChunk, () => {}); // thrown when the reader gets there
  }

  #topUp(): void {
    const isWanted = !this.#isPending && this.bufferedBytes < this.#bytesMax;
    if (isWanted && dataPlane().pool.mayReadAhead(this.#chunkBytes)) this.#request();
  }

  close(): void {
    this.#bytesMax = 0;
    for (const next of this.#ahead.splice(0))
      next.then(({ value }) => value?.release()).catch(() => undefined);
    this.#source.return().catch(() => undefined);
  }
}
