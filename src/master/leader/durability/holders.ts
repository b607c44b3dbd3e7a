/**
 * Finds the workers that can upload a file from the cache.
 * @module
 */
import { RockpoolError } from "../../../base/common/errors.ts";
import type { WorkerId } from "../../../base/common/ids.ts";
import type { BlockMaster } from "../../model/api.ts";
import { preferResponsive } from "../../model/offered_locations.ts";
import type { PersistTask } from "./persist_task.ts";

export const NO_HOLDER = new RockpoolError(
  "UNAVAILABLE",
  "No reachable worker has one of its blocks",
  undefined,
  { reason: "NO_REPLICA" },
);

/** How many bytes of a file each live worker has; null when no worker has one of its blocks. */
export function heldBytesOf(
  { blocks }: Pick<PersistTask, "blocks">,
  locations: Pick<BlockMaster, "locationsOf">,
  live: ReadonlyMap<WorkerId, unknown>,
): Map<WorkerId, number> | null {
  const isAnyAble = blocks.every(({ isStored }) => isStored);
  const held = new Map(isAnyAble ? [...live.keys()].map((id) => [id, 0]) : []);
  for (const { blockId, lengthBytes, isStored = false } of blocks) {
    const holders = locations.locationsOf(blockId).filter((at) => live.has(at.workerId));
    if (holders.length === 0 && !isStored) return null;
    for (const { workerId } of preferResponsive(holders))
      held.set(workerId, (held.get(workerId) ?? 0) + lengthBytes);
  }
  return held;
}
