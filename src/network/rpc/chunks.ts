/**
 * The messages that carry the bytes of blocks, drawn in src/base/kernels/block_kernel.ts. Their
 * data stay in their buffer, on the way in and on the way out.
 * @module
 */

import { RockpoolError } from "../../base/common/errors.ts";
import type { ChunkTag } from "../../base/kernels/block_kernel.ts";
import { copyOf } from "../../base/kernels/copy_bytes.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import { Payload } from "../../data_plane/payload.ts";
import type { ChunkInit } from "../proto/gen/block_worker.ts";

/** A chunk to send. The transport takes a reference of its own to the data. */
export class FramedChunk {
  readonly head: Buffer;
  readonly data: Payload;
  readonly length: number;

  constructor(head: Buffer, data: Payload) {
    this.head = head;
    this.data = data;
    this.length = head.length + data.length;
  }

  /** @param crcs those of the data; null for a receiver that takes none */
  static of(tag: ChunkTag, data: Payload, crcs: Uint32Array | null): FramedChunk {
    return new FramedChunk(dataPlane().kernel.frameChunk(tag, data.length, crcs), data);
  }
}

export type Outgoing = Uint8Array | FramedChunk;
/** An encoded message, or the verified data of a chunk. */
export type Incoming = Buffer | Payload;

export function checksumMismatch(): RockpoolError {
  return new RockpoolError(
    "UNAVAILABLE",
    "Bytes were damaged in transit: they do not match their checksum",
    "Try again. If it repeats, check the network cards, switches and memory of both hosts",
    { reason: "CHECKSUM_MISMATCH" },
  );
}

/**
 * Verifies a chunk. One without checksums gets them here.
 * @returns its data; null for any other message
 * @throws RockpoolError with the reason CHECKSUM_MISMATCH
 */
export function openChunk(message: Payload, tag: ChunkTag): Payload | null {
  const chunk = dataPlane().kernel.decodeChunk(message.bytes, tag);
  if (chunk === "damaged") throw checksumMismatch();
  if (chunk === null) return null;
  const data = message.slice(chunk.dataOffset);
  data.crcs = chunk.crcs;
  return data;
}

/** For a transport that takes only whole messages. */
export function flattened(message: Outgoing): Buffer {
  if (message instanceof FramedChunk) return copyOf(message.head, message.data.bytes);
  return Payload.of(message).bytes;
}

/**
 * The data of a chunk that was not in the usual form, as after a flipped bit in its head.
 * @throws RockpoolError with the reason CHECKSUM_MISMATCH if it has checksums
 */
export function unframed({ data = new Uint8Array(0), pageCrcs }: ChunkInit): Payload {
  if (pageCrcs !== undefined) throw checksumMismatch();
  return Payload.of(data);
}
