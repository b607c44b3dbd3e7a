/**
 * Records which names change at a location in an under store while the leader reads it.
 * @module
 */
import { TEMPORARY_PREFIX } from "../../../ufs/under_file_system.ts";
import { isUfsWithin, trimUfsUri } from "../../model/mount_table.ts";

/** Records changes at a location in an under store while the location is being read. */
export type PlaceChanges = {
  readonly ufsPath: string;
  /** Whether the location itself or a directory above it was changed. */
  isMoved: boolean;
  /** Names of changed entries directly in it. */
  readonly names: Set<string>;
  /** Changed locations at any depth below it; null when they are not recorded. */
  readonly below: Set<string> | null;
};

/** With more changes below a location, all of it counts as changed. */
const BELOW_MAX = 1000;

/** Notes a change at these locations. */
export function noteAt(watch: PlaceChanges, ufsPaths: readonly string[]): void {
  const within = `${trimUfsUri(watch.ufsPath)}/`;
  for (const ufsPath of ufsPaths) {
    if (isUfsWithin(ufsPath, watch.ufsPath)) watch.isMoved = true;
    const name = ufsPath.startsWith(within) ? ufsPath.slice(within.length) : "/";
    if (!name.includes("/") && !name.startsWith(TEMPORARY_PREFIX)) watch.names.add(name);
    if (watch.below === null || !ufsPath.startsWith(within)) continue;
    if (watch.below.size < BELOW_MAX) watch.below.add(ufsPath);
    else watch.isMoved = true;
  }
}

/** Whether the watch of a tree has seen a change at, above or below a location in it. */
export function isChangedAround({ isMoved, below }: PlaceChanges, ufsPath: string): boolean {
  const overlaps = (changed: string) =>
    isUfsWithin(changed, ufsPath) || isUfsWithin(ufsPath, changed);
  return isMoved || [...(below ?? [])].some(overlaps);
}
