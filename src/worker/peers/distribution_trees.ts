/**
 * An owner's record of the workers that are copying its blocks (common/placement.ts). Pure.
 *
 * It is only advice: a worker whose parent fails or lacks the bytes reads from the owner. A slow
 * worker joins the trees of later blocks last, so it delays nobody there.
 * @module
 */
import { BoundedMap } from "../../base/common/bounded_map.ts";
import type { BlockId } from "../../base/common/ids.ts";
import { parentOf } from "../../base/common/placement.ts";
import type { BlockAddress, TreePlace } from "../api/worker_api.ts";

const TREES_MAX = 1024;
/** A tree that nobody has joined for this long begins anew. */
export const TREE_TTL_MS = 30_000;

export class DistributionTrees {
  readonly #trees = new BoundedMap<BlockId, { members: BlockAddress[]; joinedMs: number }>(
    TREES_MAX,
  );

  join(blockId: BlockId, worker: BlockAddress, nowMs: number): TreePlace {
    const tree = this.#trees.get(blockId);
    const members = tree !== undefined && nowMs - tree.joinedMs < TREE_TTL_MS ? tree.members : [];
    this.#trees.set(blockId, { members, joinedMs: nowMs });
    const known = members.findIndex(
      ({ host, port }) => host === worker.host && port === worker.port,
    );
    const position = known < 0 ? members.push(worker) - 1 : known;
    return { position, parent: members[parentOf(position)] };
  }
}
