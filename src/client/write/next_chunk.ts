/**
 * Gathers the bytes of a file into chunks with checksums, none of which crosses the end of a block.
 *
 * With data threads, a chunk costs the main threads of client and worker more than a data thread
 * takes to copy it. So a long file goes in chunks of twice the length, which all releases accept.
 * @module
 */
import { CHUNK_BYTES, CHUNK_BYTES_MAX } from "../../base/common/limits.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import { Gatherer } from "../../data_plane/gatherer.ts";
import { lengthOfAll, type Payload, releaseAll } from "../../data_plane/payload.ts";

/** Shorter files gain more from sending early. */
const LONG_FILE_BYTES = 8 * CHUNK_BYTES;

export class NextChunk {
  readonly #bytesMax: number;
  readonly #pieces: Payload[] = [];
  #piece: Gatherer;

  constructor(positionBytes: number, blockSizeBytes: number) {
    const isLong = positionBytes >= LONG_FILE_BYTES && dataPlane().pool.chunkBytes > CHUNK_BYTES;
    const leftBytes = blockSizeBytes - (positionBytes % blockSizeBytes);
    this.#bytesMax = Math.min(isLong ? CHUNK_BYTES_MAX : CHUNK_BYTES, leftBytes);
    this.#piece = new Gatherer(Math.min(CHUNK_BYTES, this.#bytesMax));
  }

  get isFull(): boolean {
    return lengthOfAll(this.#pieces) === this.#bytesMax;
  }

  /** Takes some of the bytes. @returns their number */
  add(bytes: Uint8Array): number {
    const count = this.#piece.add(bytes);
    if (this.#piece.isFull) this.#endPiece();
    return count;
  }

  /** Gives the bytes away. Null when there are none. */
  async take(): Promise<Payload | null> {
    this.#endPiece();
    const pieces = this.#pieces.splice(0);
    try {
      return pieces.length === 0 ? null : await dataPlane().joinWithCrcs(pieces);
    } finally {
      releaseAll(pieces);
    }
  }

  release(): void {
    this.#endPiece();
    releaseAll(this.#pieces.splice(0));
  }

  #endPiece(): void {
    const piece = this.#piece.take();
    if (piece !== null) this.#pieces.push(piece);
    this.#piece = new Gatherer(Math.min(CHUNK_BYTES, this.#bytesMax - lengthOfAll(this.#pieces)));
  }
}
