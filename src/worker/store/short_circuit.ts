/**
 * Lends the file of a block to a client process, which reads it without checksums.
 *
 * After a power cut a file can have the right length and other bytes, such as those of the block
 * that it held before. So a block found at start-up is verified before it is first lent.
 * @module
 */
import { isRockpoolError } from "../../base/common/errors.ts";
import type { BlockId } from "../../base/common/ids.ts";
import { type BlockReader, readAll } from "./block_reader.ts";
import type { StorageTiers } from "./storage_tiers.ts";

export type BlockHold = { readonly path: string; release(): void };

type Lender = {
  readonly tiers: StorageTiers;
  readonly store: {
    openReader(id: BlockId): Promise<BlockReader | null>;
    hold(id: BlockId): BlockHold | null;
  };
};

/** @returns null when the block is in no tier or damaged, or the client has left */
export async function lend(
  lender: Lender,
  id: BlockId,
  signal: AbortSignal,
): Promise<BlockHold | null> {
  const found = lender.tiers.get(id);
  if (found?.isVerified === false) {
    if (!(await isSound(lender, id, signal))) return null;
    found.isVerified = true;
  }
  const entry = lender.tiers.get(id);
  if (entry === undefined || entry.isGrowing) return null;
  entry.isExposed = true;
  entry.noteServed(entry.lengthBytes);
  return lender.store.hold(id);
}

async function isSound({ store }: Lender, id: BlockId, signal: AbortSignal) {
  let reader: BlockReader | null = null;
  try {
    reader = await store.openReader(id);
    return reader !== null && (await readAll(reader, signal));
  } catch (error) {
    // The block is in quarantine now.
    if (isRockpoolError(error, "DATA_LOSS") || isRockpoolError(error, "NOT_FOUND")) return false;
    throw error;
  } finally {
    await reader?.close();
  }
}
