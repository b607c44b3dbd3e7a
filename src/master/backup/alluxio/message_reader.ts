/**
 * Reads messages that each follow their length as a varint, as Java's `writeDelimitedTo` writes
 * them.
 * @module
 */
import { DecodeError } from "../../../base/common/bytes.ts";
import type { Pieces } from "./pieces.ts";

/** The longest entries are files of a million blocks. */
const MESSAGE_BYTES_MAX = 64 * 1024 * 1024;
const LENGTH_BYTES_MAX = 5;

/** The length before a message, and where the message begins; null when more bytes are needed. */
function lengthAt(bytes: Buffer, start: number): { length: number; at: number } | null {
  let length = 0;
  for (let i = 0; i < LENGTH_BYTES_MAX; i++) {
    const byte = bytes[start + i];
    if (byte === undefined) return null;
    length += (byte & 0x7f) * 2 ** (7 * i);
    if (byte < 0x80) {
      if (length <= MESSAGE_BYTES_MAX) return { length, at: start + i + 1 };
      break;
    }
  }
  throw new DecodeError(`An entry would have ${length} B or more`);
}

export class MessageReader {
  readonly #pieces: Pieces;
  #rest: Buffer = Buffer.alloc(0);

  constructor(pieces: Pieces) {
    this.#pieces = pieces;
  }

  /** Bytes after the last whole message. */
  get restBytes(): number {
    return this.#rest.length;
  }

  /**
   * The whole messages in the next piece; null at the end.
   * @throws DecodeError when the bytes are no messages; errors of the pieces
   */
  async next(): Promise<readonly Buffer[] | null> {
    const piece = await this.#pieces();
    if (piece === null) return null;
    const bytes = this.#rest.length === 0 ? piece : Buffer.concat([this.#rest, piece]);
    const messages: Buffer[] = [];
    let start = 0;
    for (;;) {
      const found = lengthAt(bytes, start);
      if (found === null || found.at + found.length > bytes.length) break;
      start = found.at + found.length;
      messages.push(bytes.subarray(found.at, start));
    }
    this.#rest = bytes.subarray(start);
    return messages;
  }
}
