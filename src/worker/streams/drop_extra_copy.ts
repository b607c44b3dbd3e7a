/**
 * Removes a block's copy when the master finds that there are too many.
 *
 * The master may no longer be the leader, or may have outdated knowledge. So a block that is not in
 * the under store is removed only if another worker's copy comes before this one in the fixed order
 * of copies (common/copy_order.ts), and all of it can be read. A block that is being read is not
 * removed.
 * @module
 */
import { comparePlaces, type Place } from "../../base/common/copy_order.ts";
import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import type { BlockId } from "../../base/common/ids.ts";
import type { Peers } from "../peers/peers.ts";
import type { BlockStore } from "../store/block_store.ts";

export type SpareCopyDeps = {
  readonly store: Pick<BlockStore, "lengthOf" | "isInUse" | "usesOf" | "remove">;
  readonly peers: Pick<Peers, "read">;
  /** This worker's address, which gives its copies their place in that order. */
  readonly place: () => Place;
};

/**
 * Removes the block, if it is here.
 * @param keeper a worker that keeps its copy; null when the under store has the block
 * @throws RockpoolError FAILED_PRECONDITION when the block is kept: it is being read, or the other
 * copy cannot replace it
 */
export async function dropCopy(
  { store, peers, place }: SpareCopyDeps,
  blockId: BlockId,
  keeper: Place | null,
): Promise<void> {
  const lengthBytes = store.lengthOf(blockId);
  if (lengthBytes === null) return;
  const stays = (why: string, cause?: unknown) =>
    new RockpoolError(
      "FAILED_PRECONDITION",
      `Block ${blockId} stays here: ${why}`,
      "The master asks again by itself",
      { cause },
    );
  if (keeper !== null) {
    const name = `worker ${keeper.host}:${keeper.dataPort}`;
    if (comparePlaces(blockId, keeper, place()) >= 0)
      throw stays(`its copy comes before that of ${name}`);
    const source = { host: keeper.containerHost || keeper.host, port: keeper.dataPort };
    const usesBefore = store.usesOf(blockId);
    try {
      // The other worker compares each page with its checksum.
      const whole = { startBytes: 0, endBytes: lengthBytes };
      const request = { suspectsDamage: true };
      for await (const piece of peers.read(source, blockId, whole, { request })) piece.release();
    } catch (error) {
      if (!isRockpoolError(error)) throw error;
      throw stays(`${name} does not give its copy: ${error.message}`, error);
    }
    // The other address may be a former one of this worker, which has then read its own copy.
    if (store.usesOf(blockId) !== usesBefore) throw stays("it was read meanwhile");
  }
  if (store.isInUse(blockId)) throw stays("it is being read");
  await store.remove(blockId);
}
