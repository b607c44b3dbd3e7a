/**
 * Moves a block to the medium that a client or the masters ask for.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import type { BlockId } from "../../base/common/ids.ts";
import type { Clock } from "../../base/world/ports.ts";
import type { BlockMover } from "./block_mover.ts";
import type { SpaceAllocator } from "./eviction/space_allocator.ts";
import type { StorageTiers } from "./storage_tiers.ts";

type Parts = {
  readonly tiers: StorageTiers;
  readonly mover: BlockMover;
  readonly space: SpaceAllocator;
  readonly clock: Clock;
};

/**
 * @returns false when the block is in no tier
 * @throws RockpoolError FAILED_PRECONDITION when the worker has no such medium, RESOURCE_EXHAUSTED
 * when it has no space there
 */
export async function moveToMedium(
  { tiers, mover, space, clock }: Parts,
  id: BlockId,
  mediumType: string,
): Promise<boolean> {
  const { quotas } = tiers;
  await mover.of(id);
  const entry = tiers.get(id);
  if (entry === undefined) return false;
  if (quotas.mediumOf(entry.directory) === mediumType) return true;
  const fitting = quotas.all.filter((index) => quotas.mediumOf(index) === mediumType);
  if (fitting.length === 0)
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `Cannot move block ${id} to medium ${mediumType || "(none)"}: this worker has only ${[...new Set(quotas.all.map((index) => quotas.mediumOf(index)))].join(", ")}`,
      "Move it to a worker that has such a tier",
    );
  const search = space.newSearch();
  for (;;) {
    const times = { nowMs: clock.monotonicMs(), askBeforeMs: search.askBeforeMs };
    const placement = tiers.reserveMove(entry, fitting, "any", times);
    if (placement?.kind === "asking") await search.ask(placement.blocks);
    else if (placement !== null && (await mover.move({ kind: "move", entry, placement })))
      return true;
    else if (!entry.isListed) return false;
    else
      throw new RockpoolError(
        "RESOURCE_EXHAUSTED",
        `Cannot move block ${id} to medium ${mediumType}: ${placement === null ? "there is no room" : "it is in use, or the disk failed"}`,
        "Try again later, or give that medium a larger quota",
      );
  }
}
