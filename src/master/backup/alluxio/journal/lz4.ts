/**
 * Unpacks LZ4, in which Alluxio writes checkpoints: single blocks, and frames of them.
 *
 * A frame is
 * ```
 * u32 magic   u8 flags   u8 size of blocks   u8 checksum
 * for each block: u32 length, whose highest bit says that it is not packed, and the block
 * u32 0
 * ```
 * in little-endian.
 * @module
 */
import { DecodeError } from "../../../../base/common/bytes.ts";
import { PieceReader, type Pieces } from "../pieces.ts";

const MAGIC = 0x184d2204;
const FRONT_BYTES = 7;
/** Alluxio leaves out sizes, dictionaries and checksums, and no block needs another. */
const FLAGS = 0b0110_0000;
const IS_PLAIN = 0x8000_0000;
const BLOCK_BYTES_MAX = 4 * 1024 * 1024;
const MATCH_BYTES_MIN = 4;

/** @throws DecodeError when the block is damaged, or does not fit into `into` */
export function unpackBlock(block: Uint8Array, into: Uint8Array): Uint8Array {
  let from = 0;
  let at = 0;
  const next = () => {
    const byte = block[from++];
    if (byte === undefined) throw new DecodeError("A packed block ends too early");
    return byte;
  };
  const lengthFrom = (bits: number) => {
    let length = bits;
    if (bits === 15) for (let more = 255; more === 255; length += more) more = next();
    return length;
  };
  while (from < block.length) {
    const token = next();
    const literals = lengthFrom(token >> 4);
    if (from + literals > block.length || at + literals > into.length)
      throw new DecodeError("A packed block has the wrong length");
    into.set(block.subarray(from, from + literals), at);
    from += literals;
    at += literals;
    if (from === block.length) break; // the last sequence has no match
    const distance = next() | (next() << 8);
    const length = lengthFrom(token & 15) + MATCH_BYTES_MIN;
    if (distance === 0 || distance > at || at + length > into.length)
      throw new DecodeError("A packed block repeats what it does not have");
    // Byte by byte, since a match may overlap its copy.
    for (let i = 0; i < length; i++, at++) into[at] = into[at - distance] as number; // checked
  }
  return into.subarray(0, at);
}

/** The plain bytes of a frame. */
export function unpackFrame(pieces: Pieces): Pieces {
  const reader = new PieceReader(pieces);
  let isOpen = false;
  let isOver = false;
  return async () => {
    if (!isOpen) {
      const front = await reader.take(FRONT_BYTES);
      if (front.readUInt32LE() !== MAGIC || front[4] !== FLAGS)
        throw new DecodeError("It is not packed as Alluxio 2.9 does");
      isOpen = true;
    }
    if (isOver) return null;
    const length = (await reader.take(4)).readUInt32LE();
    isOver = length === 0;
    if (isOver) return null;
    const lengthBytes = length % IS_PLAIN;
    if (lengthBytes > BLOCK_BYTES_MAX)
      throw new DecodeError(`A packed block would have ${lengthBytes} B`);
    const block = await reader.take(lengthBytes);
    if (length >= IS_PLAIN) return block;
    const plain = unpackBlock(block, Buffer.allocUnsafe(BLOCK_BYTES_MAX));
    return Buffer.from(plain);
  };
}
