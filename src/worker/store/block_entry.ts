/**
 * What the worker knows about each of its blocks, and the answers to a search for room.
 * @module
 */
import type { BlockId } from "../../common/ids.ts";

export type BlockEntry = {
  readonly id: BlockId;
  /** Index of the directory that has the block. Changes when the block moves. */
  directory: number;
  readonly lengthBytes: number;
  /** Number of open readers and locks. */
  users: number;
  /** Uses since the block came to its directory. */
  uses: number;
  /** Whether the block is being copied to another directory. It is not evicted meanwhile. */
  isMoving: boolean;
  /** False once the block is removed. The entry then only counts its last users. */
  isListed: boolean;
  /**
   * Not evicted before this time, because the master's list of pinned files may not contain the
   * file yet. 0: not protected.
   */
  protectedUntilMs: number;
  /**
   * When this worker learned that the file is in the under store. A list of pinned files that was
   * requested later can be trusted for this block. Infinity: not learned.
   */
  persistedAtMs: number;
  /**
   * Whether a client process was given the file's path. Such a file is never reused for another
   * block.
   */
  isExposed: boolean;
  /** False for a block found at start-up, until a check of all its pages (short_circuit.ts). */
  isVerified: boolean;
  /**
   * The block's bytes are in the under store, or its file was deleted. Once true, this never
   * changes.
   */
  isExpendable: boolean;
  /** When the answer was last that the block is not expendable. -Infinity: nobody has asked. */
  neededAtMs: number;
  /** Whether that answer was that the file is complete, and that nobody is about to persist it. */
  isNeeded: boolean;
  /**
   * Number of the latest list of pinned files that was found not to contain this file. Saves
   * looking it up again in each search.
   */
  unpinnedInList: number;
  /** Mark of the page cache when the block was written; undefined for blocks found at start-up. */
  cacheMark?: number | undefined;
};

/** Room was charged in this directory. The caller deletes the victims' files before it writes. */
export type Placement = {
  readonly kind: "placed";
  readonly directory: number;
  readonly victims: readonly BlockEntry[];
};
/** There may be room: the caller finds out whether these blocks are expendable, and asks again. */
export type Questions = { readonly kind: "asking"; readonly blocks: readonly BlockEntry[] };

/** Bytes of all tiers, by what keeps them from being free. */
export type Usage = {
  readonly neededBytes: number;
  /** Blocks that nobody has asked about yet, or for which no master answered. */
  readonly undecidedBytes: number;
  readonly pinnedBytes: number;
  readonly usedBytes: number;
};
