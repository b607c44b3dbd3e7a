/**
 * Chooses the locations of a block that clients are told. Pure.
 * @module
 */
import type { BlockLocation } from "./api.ts";

/** Leaves out silent workers, unless only they have the bytes. */
export function offeredLocations(
  locations: readonly BlockLocation[],
  isInUfs: boolean,
): readonly BlockLocation[] {
  const responsive = locations.filter(({ isSilent }) => isSilent !== true);
  return responsive.length > 0 || isInUfs ? responsive : locations;
}
