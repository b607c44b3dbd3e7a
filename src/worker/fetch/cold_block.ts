/**
 * A block as part of a file in an under store, and the port through which that file is read.
 * @module
 */
import { type BlockId, hasPartialId, sequenceOf } from "../../common/ids.ts";
import { isSameStripe } from "../../common/placement.ts";
import type { OpenUfsBlockOptions } from "../../proto/gen/protocol.ts";
import type { Attempt } from "./range_scheduler.ts";

/** Clients name the length of a block, and its page table grows with that. */
const CACHED_BYTES_MAX = 2 ** 36;

export type StorePlace = Pick<OpenUfsBlockOptions, "mountId" | "ufsPath">;

export type ColdBlock = {
  readonly id: BlockId;
  readonly place: StorePlace;
  /** Where the block begins in its file. */
  readonly offsetBytes: number;
  readonly lengthBytes: number;
  /** Whether fetched pages enter the cache. */
  readonly isCached: boolean;
  /** The version of a file that is this one block, if its reader has named it. */
  readonly fingerprint?: string | undefined;
};

export type FileLayout = { readonly lengthBytes: number; readonly blockBytes: number };

export interface StoreReads {
  /**
   * Reads at a position of the block, from the version of its file that the masters know.
   * @returns bytes read; fewer than asked only at the end of the file
   */
  read(
    block: ColdBlock,
    into: Uint8Array,
    positionBytes: number,
    attempt: Attempt,
  ): Promise<number>;
  /** As the masters have told it for an earlier read; else null. */
  layoutOf(id: BlockId): FileLayout | null;
}

/** @param endBytes counts as the block's end if its length is not given; it is not cached then */
export function coldBlockOf(id: BlockId, ufs: OpenUfsBlockOptions, endBytes: number): ColdBlock {
  const { mountId, ufsPath, offsetInFile: offsetBytes = 0, blockSize, noCache } = ufs;
  const isCached =
    noCache !== true &&
    blockSize !== undefined &&
    blockSize <= CACHED_BYTES_MAX &&
    hasPartialId(id);
  return {
    id,
    place: { mountId, ufsPath },
    offsetBytes,
    lengthBytes: blockSize ?? endBytes,
    isCached,
    fingerprint: ufs.fingerprint || undefined,
  };
}

/** The block after this one; null at the end of the file or of the stripe. */
export function nextBlockOf(block: ColdBlock, layout: FileLayout | null): ColdBlock | null {
  const id = (block.id + 1n) as BlockId;
  if (layout === null || !isSameStripe(block.id, id)) return null;
  const offsetBytes = sequenceOf(id) * layout.blockBytes;
  const lengthBytes = Math.min(layout.blockBytes, layout.lengthBytes - offsetBytes);
  return lengthBytes > 0 ? { ...block, id, offsetBytes, lengthBytes } : null;
}
