/**
 * Cuts the chunks of a read into frames and stretches. Their checksums are combined from those of
 * the pages, so the bytes are neither copied nor hashed again.
 * @module
 */
import { invariant } from "../../base/common/invariant.ts";
import { PAGE_BYTES } from "../../base/common/limits.ts";
import { pageCountOf } from "../../base/kernels/block_kernel.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import type { EdgeChunk } from "./ports.ts";
import { STRETCH_BYTES, STRETCH_HEADER_BYTES, writeStretchHeader } from "./stretches.ts";

/** Splits a chunk between pages, into pieces of at most `bytesMax`. */
export function* piecesOf({ bytes, crcs }: EdgeChunk, bytesMax: number): Generator<EdgeChunk> {
  const stepBytes = bytesMax - (bytesMax % PAGE_BYTES);
  invariant(stepBytes > 0, "a piece has room for a page");
  for (let at = 0; at < bytes.length; at += stepBytes)
    yield {
      bytes: bytes.subarray(at, at + stepBytes),
      crcs: crcs?.subarray(at / PAGE_BYTES, pageCountOf(at + stepBytes)) ?? null,
    };
}

/** @param seed the CRC of the bytes before the chunk */
export function crcOf({ bytes, crcs }: EdgeChunk, seed = 0): number {
  const { kernel } = dataPlane();
  return crcs === null ? kernel.crc32c(bytes, seed) : kernel.combineCrcs(crcs, bytes.length, seed);
}

/** Headers and data of a chunk's stretches, in the order in which they are written. */
export function stretchesOf(chunk: EdgeChunk): Uint8Array[] {
  return [...piecesOf(chunk, STRETCH_BYTES)].flatMap((piece) => {
    const header = Buffer.allocUnsafe(STRETCH_HEADER_BYTES);
    writeStretchHeader(header, 0, piece.bytes.length, crcOf(piece));
    return [header, piece.bytes];
  });
}
