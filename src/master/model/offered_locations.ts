/**
 * Keeps clients and the leader's tasks away from silent and slow workers. Pure.
 * @module
 */
import type { BlockLocation, WorkerInfo } from "./api.ts";

type MaybeSilent = Pick<WorkerInfo, "isSilent"> & Pick<BlockLocation, "isAvoided">;

const isResponsive = ({ isSilent, isAvoided }: MaybeSilent) => !isSilent && !isAvoided;

/** Leaves out such workers, unless only they have the bytes. */
export function offeredLocations(
  locations: readonly BlockLocation[],
  isInUfs: boolean,
): readonly BlockLocation[] {
  return isInUfs ? locations.filter(isResponsive) : preferResponsive(locations);
}

/** The others; all when there are none. */
export function preferResponsive<T extends MaybeSilent>(all: readonly T[]): readonly T[] {
  return all.some(isResponsive) ? all.filter(isResponsive) : all;
}

/** For a reader whose first choices have failed: it must not take the block for lost. */
export function avoidedLast(locations: readonly BlockLocation[]): readonly BlockLocation[] {
  return [...locations.filter(isResponsive), ...locations.filter(({ isAvoided }) => isAvoided)];
}
