/**
 * The bytes of one write to a socket. Frames are made in a buffer; long data is not copied there,
 * but sent from where it lies, and leaves a gap in the buffer:
 *
 *     buffer:  | frame header | gap of the data's length | frame header | short data | …
 *     pieces:  | frame header | data, where it lies      | frame header | short data | …
 * @module
 */
import { CHUNK_BYTES, LONG_CHUNK_BYTES } from "../../base/common/limits.ts";
import { copyBytes } from "../../base/kernels/copy_bytes.ts";

/** Below this length copying costs less than one more piece to write. */
const APART_BYTES_MIN = 8 * 1024;

/** Longest DATA frame of a short output, even if the peer takes longer ones: other streams wait. */
const TURN_BYTES_MAX = 64 * 1024;
/** A long output has room for a chunk with its head, in one frame. */
export const CHUNK_FRAME_BYTES = CHUNK_BYTES + 4096;
export const LONG_FRAME_BYTES = LONG_CHUNK_BYTES + 4096;

export class Output {
  readonly buffer: Buffer;
  readonly turnBytesMax: number;
  #pieces: Uint8Array[] = [];
  /** End of the part of the buffer that `#pieces` replaces. */
  #doneBytes = 0;
  #waiting: (() => void)[] = [];
  #isWritten = false;
  readonly #apartBytesMin: number;

  /** @param isCopied whether all data is copied into the buffer: for sockets that encrypt */
  constructor(buffer: Buffer, isCopied = false) {
    this.buffer = buffer;
    this.turnBytesMax = buffer.length >= CHUNK_FRAME_BYTES ? buffer.length : TURN_BYTES_MAX;
    this.#apartBytesMin = isCopied ? Infinity : APART_BYTES_MIN;
  }

  /**
   * Puts bytes at a position behind all that were put before. @returns whether they are sent from
   * where they lie, so that they must not be changed before `written`
   */
  put(bytes: Uint8Array, at: number): boolean {
    if (bytes.length < this.#apartBytesMin) {
      copyBytes(bytes, this.buffer, at);
      return false;
    }
    if (at > this.#doneBytes) this.#pieces.push(this.buffer.subarray(this.#doneBytes, at));
    this.#pieces.push(bytes);
    this.#doneBytes = at + bytes.length;
    return true;
  }

  /** The parts to write, in order. @param lengthBytes of the frames, with the gaps */
  pieces(lengthBytes: number): readonly Uint8Array[] {
    if (lengthBytes > this.#doneBytes) {
      this.#pieces.push(this.buffer.subarray(this.#doneBytes, lengthBytes));
      this.#doneBytes = lengthBytes;
    }
    return this.#pieces;
  }

  /** Calls `callback` when the bytes are written, or never will be. */
  afterwards(callback: () => void): void {
    if (this.#isWritten) callback();
    else this.#waiting.push(callback);
  }

  /** To be called when the system has taken all pieces, or the socket is closed. */
  written(): void {
    this.#isWritten = true;
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const callback of waiting) callback();
  }
}
