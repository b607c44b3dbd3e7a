/**
 * Adds a checksum to messages that carry bytes of a file but are no chunks: edits, and small files
 * on their way to a bucket. It is a protobuf field before all others, which decoders skip:
 *
 *     FD 7C <CRC-32C of the rest: u32, little-endian> <the message>
 * @module
 */

import { dataPlane } from "../../data_plane/current_plane.ts";
import { Payload } from "../../data_plane/payload.ts";
import { checksumMismatch } from "./chunks.ts";
import type { MessageCodec } from "./service.ts";

/** Field 1999 as fixed32, read as a little-endian u16. */
const TAG = 0x7cfd;
const FIELD_BYTES = 6;

export function checksummed<T, Init>(codec: MessageCodec<T, Init>): MessageCodec<T, Init> {
  return {
    encode(value) {
      const encoded = codec.encode(value);
      const message = Buffer.allocUnsafe(FIELD_BYTES + encoded.length);
      message.writeUInt16LE(TAG);
      message.writeUInt32LE(dataPlane().kernel.crc32c(encoded), 2);
      message.set(encoded, FIELD_BYTES);
      return message;
    },
    /** @throws RockpoolError with the reason CHECKSUM_MISMATCH */
    decode(bytes) {
      const message = Payload.of(bytes).bytes;
      if (message.length < FIELD_BYTES || message.readUInt16LE() !== TAG)
        return codec.decode(bytes);
      const rest = message.subarray(FIELD_BYTES);
      if (dataPlane().kernel.crc32c(rest) !== message.readUInt32LE(2)) throw checksumMismatch();
      return codec.decode(rest);
    },
  };
}
