/**
 * Removes the older copies of blocks that several directories have at start-up.
 *
 * A block is there twice when the worker was killed while it moved, or when it was moved out of a
 * directory that failed. The newer copy was compared with the checksums when it was written. The
 * older one may lie on a disk that is damaged, or is about to be replaced.
 * @module
 */
import type { BlockId } from "../../common/ids.ts";
import type { BlockStoreEvent } from "../api/worker_api.ts";
import type { BlockDirectory, RecoveredBlock } from "./block_meta.ts";
import { unlessOfDisk } from "./disk.ts";

export const TWICE = "another directory of the worker has the block, too";

export type Recovered = {
  readonly index: number;
  readonly directory: BlockDirectory;
  readonly blocks: readonly RecoveredBlock[];
};

/** @returns the same without the older copies; of two of the same age the first one stays */
export async function withoutOlderCopies(
  found: readonly Recovered[],
  onEvent: (event: BlockStoreEvent) => void,
): Promise<Recovered[]> {
  const keepers = new Map<BlockId, BlockDirectory>();
  for (const { directory, blocks } of found)
    for (const { id, without } of blocks) {
      // A copy without checksums must not displace a whole one.
      if (without !== null) continue;
      const before = keepers.get(id);
      if (before !== undefined) {
        const isNewer = (await writtenMs(directory, id)) > (await writtenMs(before, id));
        const older = isNewer ? before : directory;
        onEvent({ kind: "blockFileDropped", path: older.dataPath(id), reason: TWICE });
        // A disk that still fails keeps the file, which is not listed.
        await older.retire(id, 0, false).catch(unlessOfDisk);
        if (!isNewer) continue;
      }
      keepers.set(id, directory);
    }
  return found.map(({ index, directory, blocks }) => ({
    ...{ index, directory },
    blocks: blocks.filter(({ id, without }) => without !== null || keepers.get(id) === directory),
  }));
}

async function writtenMs(directory: BlockDirectory, id: BlockId): Promise<number> {
  return (await directory.writtenMsOf(id).catch(unlessOfDisk)) ?? -Infinity;
}
