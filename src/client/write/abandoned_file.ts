/**
 * Keeps what a killed client has written of a file.
 * @module
 */
import { isRockpoolError } from "../../base/common/errors.ts";
import { parsePath } from "../../base/common/path.ts";
import type { EffectiveWriteType, FileStatus } from "../file_status.ts";
import type { MasterClient } from "../master_client.ts";
import type { WrittenBlock } from "../master_options.ts";

/** The last block before the first that is missing; null: that is the first one. */
async function lastBlockOf(
  master: MasterClient,
  { blocks }: FileStatus,
): Promise<WrittenBlock | null> {
  let last: WrittenBlock | null = null;
  try {
    // Only the masters know: workers that have blocks may come back later.
    for (const { id } of blocks)
      last = { id, lengthBytes: (await master.blockInfo(id, null)).lengthBytes };
  } catch (error) {
    if (!isRockpoolError(error, "NOT_FOUND")) throw error;
  }
  return last;
}

/**
 * Completes an incomplete file at another path, with its blocks before the first that is missing.
 * @returns false when there are none, and nothing has changed
 */
export async function completeAbandoned(
  master: MasterClient,
  file: FileStatus,
  { newPath, writeType }: { readonly newPath: string; readonly writeType: EffectiveWriteType },
): Promise<boolean> {
  const lastBlock = await lastBlockOf(master, file);
  if (lastBlock === null) return false;
  const publication = { path: parsePath(newPath), isOverwrite: false, isWriteBack: true };
  const isAsyncPersist = writeType !== "MUST_CACHE";
  await master.completeFile(
    file,
    { ufsLengthBytes: null, isAsyncPersist, lastBlock, publication },
    null,
  );
  return true;
}
