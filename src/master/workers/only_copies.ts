/**
 * Finds the files that would be lost with the disks of a decommissioned worker: those that are not
 * in the under store, and have blocks there that no worker in service has.
 *
 * All blocks of the worker are looked at, in turns of two milliseconds. A million take some ten
 * seconds.
 * @module
 */
import { fileIdOfBlock, type InodeId, type WorkerId } from "../../base/common/ids.ts";
import type { World } from "../../base/world/ports.ts";
import { Turns } from "../../base/world/turns.ts";
import { isSetAside, NO_PARENT } from "../model/inode.ts";
import type { NamespaceView } from "../model/inode_tree.ts";
import { waitPages } from "../model/persist_wait_index.ts";
import type { SoftBlockMaster } from "./block_master.ts";

const EXAMPLES_MAX = 3;
/** Copies on a worker that is silent for so long do not count. A dead one is live for minutes. */
const SILENT_MS = 10_000;

/** Files of one kind, with the paths of some. */
type Group = { readonly count: number; readonly examples: readonly string[] };

export type OnlyCopies = {
  /** Complete files that are to be persisted, or that a waiting rename replaces. */
  readonly waiting: Group;
  readonly waitingIds: readonly InodeId[];
  /** Complete files that nobody persists. */
  readonly unpersisted: Group;
  /** Files that are being written, or were when their clients ended. */
  readonly unfinished: Group;
};

type Parts = {
  readonly blocks: Pick<SoftBlockMaster, "blocksOf" | "locationsOf" | "workers">;
  readonly view: Pick<NamespaceView, "inodeInPassing" | "pathOf" | "currentId" | "rows">;
  readonly world: Pick<World, "clock" | "timers">;
};

export async function findOnlyCopies(
  workerId: WorkerId,
  { blocks, view, world }: Parts,
): Promise<OnlyCopies> {
  const turns = new Turns(world);
  const heardAfterMs = world.clock.wallMs() - SILENT_MS;
  const inService = new Set(
    blocks
      .workers()
      .filter((one) => one.isLive && !one.isDecommissioned && one.lastContactMs > heardAfterMs)
      .map(({ id }) => id),
  );
  const waiting = new Set<InodeId>();
  const unpersisted = new Set<InodeId>();
  const unfinished = new Set<InodeId>();
  const groups = [waiting, unpersisted, unfinished];
  for (const blockIds of blocks.blocksOf(workerId))
    for (const blockId of blockIds) {
      await turns.pause();
      const fileId = fileIdOfBlock(blockId);
      if (groups.some((group) => group.has(fileId))) continue;
      const file = view.inodeInPassing(fileId);
      if (file?.kind !== "file" || file.persistence === "PERSISTED") continue;
      if (blocks.locationsOf(blockId).some((place) => inService.has(place.workerId))) continue;
      const isUnnamed = isSetAside(file) || (!file.isCompleted && file.parentId === NO_PARENT);
      if (!isUnnamed && view.pathOf(fileId) === null) continue; // it was removed
      const isWaiting = isSetAside(file) || file.persistence === "TO_BE_PERSISTED";
      (!file.isCompleted ? unfinished : isWaiting ? waiting : unpersisted).add(fileId);
    }
  if (unpersisted.size > 0)
    for (const waits of waitPages(view.rows)) {
      for (const { fileId } of waits) {
        const id = view.currentId(fileId);
        if (unpersisted.delete(id)) waiting.add(id);
      }
      await turns.pause();
    }
  const groupOf = (fileIds: ReadonlySet<InodeId>): Group => {
    const examples: string[] = [];
    for (const fileId of fileIds) {
      if (examples.length === EXAMPLES_MAX) break;
      const path = view.pathOf(fileId);
      if (path !== null) examples.push(path);
    }
    return { count: fileIds.size, examples };
  };
  return {
    waiting: groupOf(waiting),
    waitingIds: [...waiting],
    unpersisted: groupOf(unpersisted),
    unfinished: groupOf(unfinished),
  };
}
