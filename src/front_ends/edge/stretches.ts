/**
 * The format in which bytes travel with their checksums over HTTP
 * (docs/reference/edge_protocol.md).
 *
 * Pure. Uses only web types. A body is a sequence of stretches, little-endian:
 *
 *     offset  size  what
 *     0       4     n, 1 to 1 MiB
 *     4       4     CRC-32C of the n bytes
 *     8       n     bytes
 *
 * A reader puts incoming data where {@link ChecksummedChunkReader} says, so that the bytes need no
 * copy.
 * @module
 */

export const STRETCHES_TYPE = "application/vnd.rockpool.chunks";
export const STRETCH_HEADER_BYTES = 8;
/**
 * Workers end each stretch at a multiple of this in the block. It is also the frame size of an edge
 * client.
 */
export const STRETCH_BYTES = 256 * 1024;
const STRETCH_BYTES_MAX = 1024 * 1024;

/** Memory that is not shared, so that it can be transferred. */
export type Memory = Uint8Array<ArrayBuffer>;

export type Stretch = { readonly bytes: Memory; readonly crc: number };

/** Total size of the stretches for a range of a block. */
export function stretchedBytes(startBytes: number, endBytes: number): number {
  const count = Math.ceil(endBytes / STRETCH_BYTES) - Math.floor(startBytes / STRETCH_BYTES);
  return endBytes - startBytes + STRETCH_HEADER_BYTES * count;
}

/** Writes the header of a stretch. @returns its length; the bytes follow after it */
export function writeStretchHeader(
  into: Uint8Array,
  at: number,
  lengthBytes: number,
  crc: number,
): number {
  const view = new DataView(into.buffer, into.byteOffset + at);
  view.setUint32(0, lengthBytes, true);
  view.setUint32(4, crc, true);
  return STRETCH_HEADER_BYTES;
}

/** A stretch that holds a JSON document. */
export function documentStretch(document: unknown, crc: (bytes: Uint8Array) => number): Memory {
  const text = new TextEncoder().encode(JSON.stringify(document));
  const stretch = new Uint8Array(STRETCH_HEADER_BYTES + text.length);
  stretch.set(text, writeStretchHeader(stretch, 0, text.length, crc(text)));
  return stretch;
}

/** Splits one body into its stretches. */
export class ChecksummedChunkReader {
  readonly #allocate: (bytes: number) => Memory;
  #header: Memory = new Uint8Array(STRETCH_HEADER_BYTES);
  #headerBytes = 0;
  /**
   * Memory for the current stretch, followed by the header of the next one, so that one read can
   * fill both.
   */
  #memory: Memory | null = null;
  #arrivedBytes = 0;
  #stretchBytes = 0;
  #crc = 0;

  /** @param allocate returns memory that is a whole buffer */
  constructor(allocate = (bytes: number): Memory => new Uint8Array(bytes)) {
    this.#allocate = allocate;
  }

  /**
   * Where to put the next bytes of the body, as many as fit. @throws Error when the data before is
   * invalid
   */
  buffer(): Memory {
    if (this.#headerBytes === STRETCH_HEADER_BYTES) this.#begin();
    return this.#memory?.subarray(this.#arrivedBytes) ?? this.#header.subarray(this.#headerBytes);
  }

  /**
   * Call this after writing bytes to the beginning of `room()`.
   * @param bytes those bytes. Some runtimes return the same memory as a new object
   * @returns the completed stretch, if any. Its checksum has not been checked
   */
  arrived(bytes: Memory): Stretch | null {
    if (this.#memory === null) {
      this.#header = new Uint8Array(bytes.buffer);
      this.#headerBytes += bytes.length;
      return null;
    }
    const memory = new Uint8Array(bytes.buffer);
    this.#memory = memory;
    this.#arrivedBytes += bytes.length;
    if (this.#arrivedBytes < this.#stretchBytes) return null;
    const next = memory.subarray(this.#stretchBytes, this.#arrivedBytes);
    this.#header.set(next);
    this.#headerBytes = next.length;
    this.#memory = null;
    return { bytes: memory.subarray(0, this.#stretchBytes), crc: this.#crc };
  }

  #begin(): void {
    const view = new DataView(this.#header.buffer);
    const lengthBytes = view.getUint32(0, true);
    if (lengthBytes === 0 || lengthBytes > STRETCH_BYTES_MAX)
      throw new Error(`A stretch of ${lengthBytes} bytes`);
    this.#memory = this.#allocate(lengthBytes + STRETCH_HEADER_BYTES);
    this.#stretchBytes = lengthBytes;
    this.#crc = view.getUint32(4, true);
    this.#headerBytes = 0;
    this.#arrivedBytes = 0;
  }
}
