/**
 * Computes the wanted numbers of copies from the inodes, for the {@link ReplicationKeeper}.
 * @module
 */
import type { InodeId } from "../../../base/common/ids.ts";
import type { MasterState } from "../../commands/state_machine.ts";
import { blockIdsOf, lengthAt } from "../../model/file_blocks.ts";
import { hasPersistWaits } from "../../model/persist_wait_index.ts";
import { copiesMax, copiesMin } from "../../model/replication_index.ts";
import type { ReplicationTarget, ReplicationTargets } from "./replication_keeper.ts";

/** About two milliseconds of work. */
const INDEX_ROWS = 250;

/** Pinned files and those with numbers of copies, in order of their ids. */
export function filesWithLimits(
  view: MasterState["view"],
  afterFileId: InodeId | null,
  limit: number,
): readonly InodeId[] {
  const ids = new Set([
    ...view.pinnedFiles(afterFileId, limit),
    ...view.filesWithCopies(afterFileId, limit).map(({ fileId }) => fileId),
  ]);
  return [...ids].sort((a, b) => (a < b ? -1 : 1)).slice(0, limit);
}

export class NamespaceReplicationTargets implements ReplicationTargets {
  readonly #state: Pick<MasterState, "view" | "extendIndexes">;

  constructor(state: Pick<MasterState, "view" | "extendIndexes">) {
    this.#state = state;
  }

  prepare(): boolean {
    // During a restore there are no files yet.
    return this.#state.view.restoring() === null && this.#state.extendIndexes(INDEX_ROWS);
  }

  fileIds(afterFileId: InodeId | null, limit: number): readonly InodeId[] {
    return filesWithLimits(this.#state.view, afterFileId, limit);
  }

  targetsOf(fileId: InodeId): ReplicationTarget | null {
    const { view } = this.#state;
    if (view.restoring() !== null) return null;
    const file = view.inode(fileId);
    if (file?.kind !== "file" || !file.isCompleted) return null;
    const path = view.pathOf(fileId);
    if (path === null) return null; // part of a removed tree
    const [least, most] = [copiesMin(file), copiesMax(file)];
    if (least === 0 && most === Infinity) return null;
    const isPersisted = file.persistence === "PERSISTED";
    // Files that only workers have always keep one copy. Those on their way to the under store keep
    // all, since their writer may have made more for that time (`replication.durable`).
    // Delays are kept by time, so while there is one, any such file may have it.
    const mayArrive =
      !isPersisted && (file.persistence === "TO_BE_PERSISTED" || hasPersistWaits(view.rows));
    const { mount, ufsPath } = view.mounts().resolve(path);
    return {
      copiesMin: least,
      copiesMax: isPersisted ? most : Math.max(mayArrive ? Infinity : 1, most),
      media: file.media,
      blocks: blockIdsOf(file).map((blockId, index) => ({
        blockId,
        lengthBytes: lengthAt(file, index),
        offsetBytes: index * file.blockSizeBytes,
      })),
      ufs: isPersisted ? { path: ufsPath, mountId: BigInt(mount.mountId) } : null,
    };
  }
}
