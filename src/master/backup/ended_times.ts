/**
 * Finds times to live that must not remove anything after a restore: those that have ended by then.
 *
 * Users may have removed or extended them since the backup, and would lose the files within a
 * second. Later ones stay as the backup has them.
 * @module
 */
import type { InodeId } from "../../base/common/ids.ts";
import type { World } from "../../base/world/ports.ts";
import { Turns } from "../../base/world/turns.ts";
import type { MasterState } from "../commands/state_machine.ts";
import { type TtlEnd, ttlEnds } from "../model/ttl_index.ts";

/** Rows that are read without a pause: a millisecond or two. */
const SLICE_ROWS = 200;

/** Files and directories that the next look at times to live would remove. */
export async function endedTimes(
  state: Pick<MasterState, "store" | "view" | "extendIndexes">,
  world: Pick<World, "clock" | "timers">,
): Promise<readonly InodeId[]> {
  const { store, view } = state;
  const turns = new Turns(world);
  while (!state.extendIndexes(SLICE_ROWS)) await turns.pause();
  const found: InodeId[] = [];
  for (let after: TtlEnd | null = null; ;) {
    const throughMs = world.clock.wallMs();
    const ends: readonly TtlEnd[] = ttlEnds(store, { throughMs, after, limit: SLICE_ROWS });
    for (const { id } of ends) {
      const inode = view.inodeInPassing(id);
      // The time to live of an inode without a time of creation begins later (ttl_checker.ts).
      if (inode === null || inode.ttlAction === "FREE" || inode.createdMs === 0) continue;
      // Without a path it is part of a tree that was removed before the backup.
      if (view.pathOf(id) !== null) found.push(id);
    }
    if (ends.length < SLICE_ROWS) return found;
    after = ends.at(-1) ?? null;
    await turns.pause();
  }
}
