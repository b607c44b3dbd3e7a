/**
 * Writes again after freeing space, when a disk is full although its quota is not.
 *
 * Files take whole pages of the disk, checksums and damaged blocks need space beside the blocks,
 * and other programs may write there. So a RAM disk that is just as large as the quota, as is
 * usual, is full before the quota is. Without this module nothing more could be written then,
 * although cached blocks could be evicted.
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
 * Runs `work`; while it fails because the disk is full, frees space and runs it again.
 * @param freeSpace resolves to false when no space can be freed
 * @throws what `work` throws: RockpoolError RESOURCE_EXHAUSTED when the disk stays full
 */
export function untilItFits<T>(
  work: () => Promise<T>,
  freeSpace: () => Promise<boolean>,
): Promise<T> {
  const retryIf = (error: unknown) => isRockpoolError(error, "RESOURCE_EXHAUSTED") && freeSpace();
  return retry({ attemptsMax: TRIES_MAX, retryIf }, () => work());
}
