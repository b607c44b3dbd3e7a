/**
 * Decides about blocks of this worker whose checksums are lost.
 *
 * Such a block may be the only copy of its bytes. It is removed only if its file is in the under
 * store or was deleted. Otherwise it is listed again when it has the length that the master knows.
 * After a power cut it may still have that length without all of its bytes; then it is set aside.
 * @module
 */
import { isRockpoolError } from "../../base/common/errors.ts";
import type { BlockId } from "../../base/common/ids.ts";
import { BlockMasterClientService } from "../../network/proto/gen/block_master.ts";
import type { LeaderCalls } from "../api/worker_api.ts";
import type { BlockStore } from "../store/block_store.ts";
import type { FileStatePort } from "../store/eviction/file_states.ts";
import type { FoundBlock } from "../store/found_blocks.ts";

export type LostChecksumsParts = {
  readonly store: BlockStore;
  readonly files: FileStatePort;
  readonly calls: LeaderCalls;
};

/** @returns how many are served again, and whether all are decided */
export async function decideLostChecksums(
  { store: { found }, files, calls }: LostChecksumsParts,
  blocks: readonly FoundBlock[],
): Promise<{ readonly acceptedCount: number; readonly isDone: boolean }> {
  const states = await files.ask(blocks.map(({ id }) => id));
  let [acceptedCount, isDone] = [0, true];
  for (const [at, { id, lengthBytes, without }] of blocks.entries()) {
    if (without.kind !== "lost") continue;
    const { reason, isCut } = without;
    const state = states[at] ?? "unknown";
    if (state === "safe") {
      await found.drop(id, `${reason}. Its file is in the under store, or was removed`);
      continue;
    }
    const wanted = state === "unknown" ? null : await lengthOf(calls, id);
    if (wanted === null) isDone = false;
    // The masters learn the length of a file's last block when the file is complete.
    else if (wanted !== lengthBytes && !(state === "writing" && wanted < 0))
      await found.setAside(
        id,
        `${reason}. It has ${lengthBytes} B, and the master says ${wanted} B`,
      );
    else if (isCut)
      await found.setAside(id, `${reason}. Some of its bytes may be missing after a power cut`);
    else {
      found.accept(id);
      acceptedCount++;
    }
  }
  return { acceptedCount, isDone };
}

/** @returns -1 when the master does not know the block; null when no master answers */
async function lengthOf(calls: LeaderCalls, blockId: BlockId): Promise<number | null> {
  try {
    const { GetBlockInfo } = BlockMasterClientService.methods;
    return (await calls.unary(GetBlockInfo, { blockId })).blockInfo?.length ?? 0;
  } catch (error) {
    if (isRockpoolError(error, "NOT_FOUND")) return -1;
    if (!isRockpoolError(error)) throw error;
    return null;
  }
}
