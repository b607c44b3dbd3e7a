/**
 * Computes the checksums of blocks that came without them from Alluxio. Until then each page gets
 * its checksum when it is first read.
 * @module
 */
import { isRockpoolError } from "../../base/common/errors.ts";
import type { BlockId } from "../../base/common/ids.ts";
import type { BlockMover } from "./block_mover.ts";
import { type BlockReader, readAll } from "./block_reader.ts";
import type { Directories } from "./directories.ts";
import type { StorageTiers } from "./storage_tiers.ts";

export type MissingChecksumsParts = {
  readonly tiers: StorageTiers;
  readonly directories: Directories;
  readonly mover: BlockMover;
  readonly openReader: (id: BlockId) => Promise<BlockReader | null>;
};

/**
 * Handles one block at a time.
 * @returns false when some are still without, because a disk had no space for them or failed
 */
export async function addMissingChecksums(
  parts: MissingChecksumsParts,
  signal: AbortSignal,
): Promise<boolean> {
  let isDone = true;
  for (const [index, directory] of parts.directories.entries())
    for (const id of directory.adoptedIds()) {
      if (signal.aborted) return false;
      const entry = parts.tiers.get(id);
      if (entry?.directory !== index) continue; // removed or moved, or not listed yet
      isDone = (await parts.mover.whileStill(id, () => addTo(id, parts, signal))) && isDone;
    }
  return isDone;
}

async function addTo(
  id: BlockId,
  parts: MissingChecksumsParts,
  signal: AbortSignal,
): Promise<boolean> {
  const { tiers, directories } = parts;
  try {
    const reader = await parts.openReader(id);
    if (reader === null) return true;
    try {
      const isWhole = await readAll(reader, signal);
      const entry = tiers.get(id); // null when the master had it removed meanwhile
      if (isWhole && entry !== undefined)
        await directories.at(entry.directory).addChecksums(reader.checksums);
      return isWhole;
    } finally {
      await reader.close();
    }
  } catch (error) {
    if (!isRockpoolError(error)) throw error;
    return isRockpoolError(error, "DATA_LOSS"); // the block is in quarantine now
  }
}
