/**
 * Reads a block in pieces that each come with a checksum, for servers that send both.
 * @module
 */
import type { BlockId } from "../../common/ids.ts";
import { CHUNK_BYTES } from "../../common/limits.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import type { Payload } from "../../data_plane/payload.ts";
import type { BlockStore } from "./block_store.ts";

/** Verified bytes and their checksum. */
export type VerifiedPiece = { readonly bytes: Uint8Array; readonly crc: number };

export type VerifiedRange = {
  readonly startBytes: number;
  readonly endBytes: number;
  /**
   * Each piece but the last ends at a multiple of this position in the block. It is a number of
   * whole pages, and a chunk holds several pieces.
   */
  readonly pieceBytes: number;
};

export type VerifiedBlock = {
  readonly lengthBytes: number;
  /**
   * Reads the range. May be iterated once; the block is closed at the end, also after an error.
   * @param take turns the pieces of one read into the value that is yielded; their bytes are valid
   * until it returns
   */
  pieces<T>(
    range: VerifiedRange,
    take: (pieces: readonly VerifiedPiece[]) => T,
  ): AsyncGenerator<T, void, undefined>;
  /** Closes the block, if `pieces` was not iterated. */
  close(): Promise<void>;
};

export type VerifiedBlockDeps = {
  readonly store: BlockStore;
  /** Called when a read ends, for metrics. */
  readonly onRead?: (lengthBytes: number) => void;
};

/** Combined from the checksums of whole pages, and otherwise computed. */
function crcOf({ bytes, crcs }: Payload): number {
  const { kernel } = dataPlane();
  return crcs === null ? kernel.crc32c(bytes) : kernel.combineCrcs(crcs, bytes.length);
}

/**
 * Opens a block; null when it is not here. @throws RockpoolError DATA_LOSS when it is damaged;
 * `pieces` may throw that, too
 */
export async function openVerifiedBlock(
  blockId: BlockId,
  deps: VerifiedBlockDeps,
): Promise<VerifiedBlock | null> {
  const { store } = deps;
  const reader = await store.openReader(blockId);
  if (reader === null) return null;
  /** End of the piece that contains a position. */
  const endOf = (position: number, { endBytes, pieceBytes }: VerifiedRange) =>
    Math.min((Math.floor(position / pieceBytes) + 1) * pieceBytes, endBytes, reader.lengthBytes);
  const piecesOf = (payload: Payload, positionBytes: number, range: VerifiedRange) => {
    const pieces: VerifiedPiece[] = [];
    for (let at = 0; at < payload.length; ) {
      const lengthBytes = endOf(positionBytes + at, range) - positionBytes - at;
      using piece = payload.slice(at, at + lengthBytes);
      pieces.push({ bytes: piece.bytes, crc: crcOf(piece) });
      at += lengthBytes;
    }
    return pieces;
  };
  return {
    lengthBytes: reader.lengthBytes,
    async *pieces(range, take) {
      const end = Math.min(range.endBytes, reader.lengthBytes);
      let at = range.startBytes;
      try {
        while (at < end) {
          // Each read fills as much of a chunk as it can: it wakes another thread, which costs more
          // than reading a hundred KiB.
          const next = endOf(at + CHUNK_BYTES - range.pieceBytes, range);
          const payload = await reader.read(at, next - at);
          let taken: ReturnType<typeof take>;
          try {
            taken = take(piecesOf(payload, at, range));
          } finally {
            payload.release();
          }
          at = next;
          yield taken;
        }
      } finally {
        deps.onRead?.(at - range.startBytes);
        await reader.close();
      }
    },
    close: () => reader.close(),
  };
}
