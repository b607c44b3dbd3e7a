/**
 * A header block that comes in several frames: HEADERS and CONTINUATION (RFC 9113, section 4.3).
 * @module
 */
import { ConnectionError, ErrorCode, Flag } from "./frame.ts";

/** Longer than any list of fields that is accepted, with or without Huffman codes. */
const BLOCK_BYTES_MAX = 64 * 1024;
const FRAMES_MAX = 32;

export class HeaderBlock {
  readonly streamId: number;
  readonly isEndOfStream: boolean;
  #parts: Buffer[] = [];
  #lengthBytes = 0;

  constructor(streamId: number, isEndOfStream: boolean) {
    this.streamId = streamId;
    this.isEndOfStream = isEndOfStream;
  }

  /** Adds a copy of the next part. @throws ConnectionError when the block becomes too long */
  add(part: Buffer): void {
    this.#lengthBytes += part.length;
    if (this.#lengthBytes > BLOCK_BYTES_MAX || this.#parts.length === FRAMES_MAX)
      throw new ConnectionError(ErrorCode.enhanceYourCalm, "A header block is too long");
    this.#parts.push(Buffer.from(part));
  }

  whole(): Buffer {
    return Buffer.concat(this.#parts);
  }
}

/**
 * The header block in the payload of a HEADERS frame, without padding and priority. @throws
 * ConnectionError
 */
export function blockOf(
  payload: Buffer,
  flags: number,
): { readonly block: Buffer; readonly dependsOn: number } {
  const isPadded = (flags & Flag.padded) !== 0;
  const hasPriority = (flags & Flag.priority) !== 0;
  const start = (isPadded ? 1 : 0) + (hasPriority ? 5 : 0);
  if (payload.length < start)
    throw new ConnectionError(ErrorCode.frameSizeError, "HEADERS are cut off");
  const end = payload.length - (isPadded ? (payload[0] ?? 0) : 0);
  if (end < start)
    throw new ConnectionError(ErrorCode.protocolError, "HEADERS have more padding than bytes");
  const dependsOn = hasPriority ? payload.readUInt32BE(isPadded ? 1 : 0) & 0x7fff_ffff : 0;
  return { block: payload.subarray(start, end), dependsOn };
}
