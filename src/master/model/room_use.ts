/**
 * How much of the cache is reserved for pins and shares.
 * @module
 */
import type { Path } from "../../base/common/path.ts";

/** The pins of one share, or with a null path those of the rest of the cache. */
export type PinUse = {
  readonly path: Path | null;
  readonly pinnedBytes: number;
  readonly limitBytes: number;
};

export type RoomUse = {
  readonly pins: readonly PinUse[];
  readonly sharesBytes: number;
  readonly reservableBytes: number;
};
