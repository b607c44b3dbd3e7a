/**
 * Reads bytes that come in pieces, as those of files, compressed streams and parts of checkpoints
 * do.
 * @module
 */
import { DecodeError } from "../../../base/common/bytes.ts";
import type { BackupSource } from "../backup_file.ts";

const READ_BYTES = 256 * 1024;
const NOTHING = Buffer.alloc(0);

/** Gives the next bytes, at least one; null after the last. They stay valid. */
export type Pieces = () => Promise<Buffer | null>;

export function piecesOf(source: BackupSource): Pieces {
  let positionBytes = 0;
  return async () => {
    const piece = Buffer.allocUnsafeSlow(READ_BYTES);
    const count = await source.read(piece, positionBytes);
    positionBytes += count;
    return count === 0 ? null : piece.subarray(0, count);
  };
}

export async function* allOf(pieces: Pieces): AsyncGenerator<Buffer> {
  for (let piece = await pieces(); piece !== null; piece = await pieces()) yield piece;
}

export class PieceReader {
  readonly #pieces: Pieces;
  #rest: Buffer = NOTHING;

  constructor(pieces: Pieces) {
    this.#pieces = pieces;
  }

  /** Whether there is another byte. */
  async hasMore(): Promise<boolean> {
    if (this.#rest.length > 0) return true;
    const piece = await this.#pieces();
    this.#rest = piece ?? NOTHING;
    return piece !== null;
  }

  /** @throws DecodeError when there are fewer bytes */
  async take(countBytes: number): Promise<Buffer> {
    const parts: Buffer[] = [];
    for (let left = countBytes; left > 0;) {
      if (!(await this.hasMore())) throw new DecodeError(`It ends ${left} B too early`);
      const part = this.#rest.subarray(0, left);
      this.#rest = this.#rest.subarray(part.length);
      parts.push(part);
      left -= part.length;
    }
    const [only = NOTHING] = parts;
    return parts.length <= 1 ? only : Buffer.concat(parts);
  }

  async byte(): Promise<number> {
    return (await this.take(1))[0] ?? 0;
  }

  /** A number in groups of 7 bits, the lowest first. */
  async varint(): Promise<number> {
    for (let value = 0, factor = 1; factor < 2 ** 49; factor *= 128) {
      const byte = await this.byte();
      value += (byte & 0x7f) * factor;
      if (byte < 0x80) return value;
    }
    throw new DecodeError("It has a number that is too long");
  }

  /** All further bytes. */
  readonly rest: Pieces = async () => {
    if (!(await this.hasMore())) return null;
    const piece = this.#rest;
    this.#rest = NOTHING;
    return piece;
  };
}
