/**
 * Asks workers for the small files and footers that a job is predicted to read next.
 * @module
 */
import { byOwnership } from "../../base/common/placement.ts";
import {
  BlockPrefetch,
  type PrefetchedBlockInit,
} from "../../network/proto/gen/rockpool_internal.ts";
import type { ClientContext } from "../context.ts";
import type { FileStatus } from "../file_status.ts";
import type { WorkerView } from "../workers/block_policy.ts";
import { storedVersionOf, ufsOptions } from "./block_read.ts";
import { type Hint, isColdAndSmall } from "./read_patterns.ts";

const CALL_MS = 5000;

/** Groups blocks by the live workers that their reads will go to. */
export function byOwner(blocks: readonly PrefetchedBlockInit[], workers: readonly WorkerView[]) {
  const live = workers.filter(({ isLive }) => isLive);
  const batches = new Map<WorkerView, PrefetchedBlockInit[]>();
  for (const block of blocks) {
    const [owner] = byOwnership(block.blockId, live);
    if (owner === undefined) continue;
    const batch = batches.get(owner) ?? [];
    batch.push(block);
    batches.set(owner, batch);
  }
  return [...batches];
}

/** The blocks of a file that a hint is about. */
function hintedBlocks(
  file: FileStatus,
  { footerBytes }: Hint,
  user: string,
): PrefetchedBlockInit[] {
  const { lengthBytes, blockSizeBytes } = file;
  if (footerBytes === undefined && !isColdAndSmall(file)) return [];
  return file.blocks.flatMap(({ id }, index) => {
    const offsetBytes = index * blockSizeBytes;
    const blockLengthBytes = Math.min(blockSizeBytes, lengthBytes - offsetBytes);
    const startBytes = Math.max(0, lengthBytes - (footerBytes ?? lengthBytes) - offsetBytes);
    if (startBytes >= blockLengthBytes) return [];
    const ufs = ufsOptions(file, { id, blockLengthBytes }, "CACHE", user);
    if (ufs === undefined) return [];
    if (footerBytes === undefined) return { blockId: id, ufs };
    return { blockId: id, ufs: { ...ufs, version: storedVersionOf(file, id) }, startBytes };
  });
}

/** Names files to their workers, but for those that their paths keep out of the cache. */
export async function prefetch(context: ClientContext, hint: Hint): Promise<void> {
  const { files, isLikely } = hint;
  const all: PrefetchedBlockInit[] = [];
  for (const file of files) {
    const blocks = hintedBlocks(file, hint, context.user);
    if (blocks.length > 0 && (await context.readTypeAt(file.path, null)) !== "NO_CACHE")
      all.push(...blocks);
  }
  const calls = byOwner(all, await context.workers.owners(null)).map(([{ address }, blocks]) =>
    context.workerPort.unary(
      address,
      BlockPrefetch.methods.Prefetch,
      { blocks, isLikely },
      CALL_MS,
    ),
  );
  await Promise.all(calls);
}
