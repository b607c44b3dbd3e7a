/**
 * Chooses the ids of new files after a restore. Workers may still have blocks of files that the
 * cluster made after the backup, also after earlier restores of the same one.
 *
 * ```
 * ids in the backup | GAP | ids of the restore at 9:00 … | ids of the restore at 9:05 … |
 *                         `- the clock moves the first id on, round a circle of one to two weeks
 * ```
 *
 * The clock is that of the wall and not the age of the backup, so that a newer backup without new
 * files does not repeat the ids of the last restore either. A wrong clock does no harm unless it
 * shows the time of that restore again.
 *
 * Pure.
 * @module
 */
import { CONTAINER_ID_MAX } from "../../base/common/ids.ts";

/** Ids that the old cluster may have used after the backup. */
export const GAP = 2 ** 32;
/** More than a cluster gives out, also while it loads files from its under stores. */
const IDS_PER_MS = 100;

/** @param nextContainerId the first id that the backup does not know */
export function firstNewId(nextContainerId: number, nowMs: number): number {
  // Each restore takes a part of the ids that are left, so they never end.
  const left = Math.max(4, CONTAINER_ID_MAX - nextContainerId);
  const circle = 2 ** Math.floor(Math.log2(left / 4));
  const turned = (Math.trunc(nowMs) * IDS_PER_MS) % circle;
  return nextContainerId + Math.min(GAP, circle) + turned;
}
