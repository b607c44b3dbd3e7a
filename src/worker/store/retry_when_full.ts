/**
 * Writes again after making room, when a disk is full although its quota is not.
 *
 * Files take whole pages of the disk, checksums and damaged blocks need room beside the blocks, and
 * other programs may write there. So a RAM disk that is just as large as the quota, as is usual, is
 * full before the quota is. Without this module nothing more could be written then, although cached
 * blocks could be evicted.
 * @module
 */

import { isRockpoolError } from "../../base/common/errors.ts";
import { retry } from "../../base/world/waiting.ts";

/**
 * Mostly the second try succeeds. The limit keeps a program that fills the disk again at once from
 * costing the whole cache.
 */
const TRIES_MAX = 5;

/**
 * Runs `work`; while it fails because the disk is full, makes room and runs it again.
 * @param makeRoom resolves to false when no room can be made
 * @throws what `work` throws: RockpoolError RESOURCE_EXHAUSTED when the disk stays full
 */
export function untilItFits<T>(
  work: () => Promise<T>,
  makeRoom: () => Promise<boolean>,
): Promise<T> {
  const retryIf = (error: unknown) => isRockpoolError(error, "RESOURCE_EXHAUSTED") && makeRoom();
  return retry({ attemptsMax: TRIES_MAX, retryIf }, () => work());
}
