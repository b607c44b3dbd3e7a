/**
 * Reads a block in pieces that each come with a checksum, for servers that send both.
 * @module
 */
import type { BlockId } from "../../common/ids.ts";
import { PAGE_BYTES, SLOT_BYTES } from "../../common/limits.ts";
import type { CrcJoiner } from "../../kernels/crc_combine.ts";
import type { Kernels } from "../../kernels/kernels.ts";
import type { SlotPool } from "../../kernels/slot_pool.ts";
import type { BlockReader } from "./block_reader.ts";
import type { BlockStore } from "./block_store.ts";

/** Verified bytes and their checksum. */
export type VerifiedPiece = { readonly bytes: Uint8Array; readonly crc: number };

export type VerifiedRange = {
  readonly startBytes: number;
  readonly endBytes: number;
  /**
   * Each piece but the last ends at a multiple of this position in the block. It is a number of
   * whole pages, and a slot holds several pieces.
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
  readonly slots: SlotPool;
  readonly kernels: Kernels;
  readonly joiner: CrcJoiner;
  /** Called when a read ends, for metrics. */
  readonly onRead?: (lengthBytes: number) => void;
};

/**
 * Checksum of verified bytes: joined from the stored checksums of whole pages, and computed for
 * parts of pages.
 */
function crcOf(
  reader: BlockReader,
  { kernels, joiner }: VerifiedBlockDeps,
  bytes: Uint8Array,
  positionBytes: number,
): number {
  let crc = 0;
  for (let at = 0; at < bytes.length; ) {
    const position = positionBytes + at;
    const page = Math.floor(position / PAGE_BYTES);
    const pageEnd = Math.min((page + 1) * PAGE_BYTES, reader.lengthBytes);
    const lengthBytes = Math.min(bytes.length - at, pageEnd - position);
    const isWhole = position === page * PAGE_BYTES && position + lengthBytes === pageEnd;
    crc = isWhole
      ? joiner.join(crc, reader.pageCrc(page), lengthBytes)
      : kernels.crc32c(bytes.subarray(at, at + lengthBytes), crc);
    at += lengthBytes;
  }
  return crc;
}

/**
 * Opens a block; null when it is not here. @throws RockpoolError DATA_LOSS when it is damaged;
 * `pieces` may throw that, too
 */
export async function openVerifiedBlock(
  blockId: BlockId,
  deps: VerifiedBlockDeps,
): Promise<VerifiedBlock | null> {
  const { store, slots } = deps;
  const reader = await store.openReader(blockId);
  if (reader === null) return null;
  /** End of the piece that contains a position. */
  const endOf = (position: number, { endBytes, pieceBytes }: VerifiedRange) =>
    Math.min((Math.floor(position / pieceBytes) + 1) * pieceBytes, endBytes, reader.lengthBytes);
  const piecesOf = (bytes: Uint8Array, positionBytes: number, range: VerifiedRange) => {
    const pieces: VerifiedPiece[] = [];
    for (let at = 0; at < bytes.length; ) {
      const lengthBytes = endOf(positionBytes + at, range) - positionBytes - at;
      const piece = bytes.subarray(at, at + lengthBytes);
      pieces.push({ bytes: piece, crc: crcOf(reader, deps, piece, positionBytes + at) });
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
          // Each read fills as much of a slot as it can: it wakes another thread, which costs more
          // than reading a hundred KiB.
          const next = endOf(at + SLOT_BYTES - range.pieceBytes, range);
          if (reader.isFar) await reader.fetch(at);
          // The slot is held only for the disk's read, not while the caller of this generator
          // handles the piece.
          const slot = slots.take() ?? (await slots.whenFree());
          let taken: ReturnType<typeof take>;
          try {
            const bytes = await reader.read(slot, at, next - at);
            taken = take(piecesOf(bytes, at, range));
          } finally {
            slots.release(slot);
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
