/**
 * Keeps clients and the leader's tasks away from silent workers. Pure.
 * @module
 */
import type { BlockLocation } from "./api.ts";

type MaybeSilent = Pick<BlockLocation, "isSilent">;

const isResponsive = ({ isSilent }: MaybeSilent) => isSilent !== true;

/** Leaves out silent workers, unless only they have the bytes. */
export function offeredLocations(
  locations: readonly BlockLocation[],
  isInUfs: boolean,
): readonly BlockLocation[] {
  return isInUfs ? locations.filter(isResponsive) : preferResponsive(locations);
}

/** Those that are not silent; all when there are none. */
export function preferResponsive<T extends MaybeSilent>(all: readonly T[]): readonly T[] {
  return all.some(isResponsive) ? all.filter(isResponsive) : all;
}

/** For a reader whose first choices have failed: it must not take the block for lost. */
export function silentLast(locations: readonly BlockLocation[]): readonly BlockLocation[] {
  return [...locations.filter(isResponsive), ...locations.filter(({ isSilent }) => isSilent)];
}
