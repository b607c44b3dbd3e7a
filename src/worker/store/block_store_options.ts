/**
 * Options, dependencies and status of a block store.
 * @module
 */

import type { BlockId } from "../../base/common/ids.ts";
import type { Clock, Timers } from "../../base/world/ports.ts";
import type { BlockStoreEvent } from "../api/worker_api.ts";
import type { Disk } from "./disk.ts";
import type { LrfuFactors } from "./eviction/eviction_order.ts";
import type { FileStatePort } from "./eviction/file_states.ts";
import type { Promotion, Watermarks } from "./tier_moves.ts";

export type TierOptions = {
  /** Such as "MEM", "SSD" or "HDD"; each tier has its own. */
  readonly alias: string;
  readonly directories: readonly {
    /** A folder that only this worker uses, e.g. /mnt/ramdisk/alluxioworker. */
    readonly path: string;
    readonly quotaBytes: number;
    readonly mediumType: string;
  }[];
  /** Left out: NO_WATERMARKS. */
  readonly watermarks?: Watermarks;
};

/** Blocks move down only when a writer or a hot block needs their space. */
export const NO_WATERMARKS: Watermarks = { high: 1, low: 1 };

export type BlockStoreOptions = {
  /** The highest tier first. */
  readonly tiers: readonly TierOptions[];
  /**
   * Whether each block is written to the device (fdatasync) before it counts as complete. Off by
   * default, as in Alluxio: after a crash of the machine, cached blocks may be lost, but never
   * wrong.
   */
  readonly isSynced: boolean;
  /** Order of eviction; left out: "lirs". */
  readonly eviction?: "lirs" | "lru" | LrfuFactors;
  /** When hot blocks move up; left out: PROMOTION. */
  readonly promotion?: Promotion | undefined;
};

/** Alluxio's defaults. */
export const PROMOTION: Promotion = {
  isPromoted: true,
  promoteRatio: 0.9,
  isAligned: true,
};

export type TierStatus = {
  readonly tierAlias: string;
  readonly capacityBytes: number;
  readonly usedBytes: number;
  readonly directories: readonly {
    readonly path: string;
    readonly mediumType: string;
    readonly quotaBytes: number;
    readonly usedBytes: number;
    /** Whether it was taken out of the tier because it failed. */
    readonly isLost: boolean;
  }[];
};

export type BlockStoreDeps = {
  readonly options: BlockStoreOptions;
  readonly disk: Disk;
  readonly files: FileStatePort;
  /** See `FileStates`. Left out: no writer displaces a block that may be the only replica. */
  readonly overwrittenBy?: (blockId: BlockId) => Promise<readonly BlockId[]>;
  /**
   * Called before a folder that had failed is used again.
   * @throws RockpoolError when it is another worker's or cluster's by now
   */
  readonly reclaim?: (folder: string) => void;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly onEvent: (event: BlockStoreEvent) => void;
};
