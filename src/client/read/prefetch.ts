/**
 * Asks workers for the small files that a job is predicted to read next.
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
import { ufsOptions } from "./block_read.ts";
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

/** Names files to their workers, but for those that their paths keep out of the cache. */
export async function prefetch(context: ClientContext, { files, isLikely }: Hint): Promise<void> {
  const wanted: FileStatus[] = [];
  for (const file of files.filter(isColdAndSmall))
    if ((await context.readTypeAt(file.path, null)) !== "NO_CACHE") wanted.push(file);
  const all = wanted.flatMap((file) =>
    file.blocks.flatMap(({ id }) => {
      const range = { id, blockLengthBytes: file.lengthBytes };
      const ufs = ufsOptions(file, range, "CACHE", context.user);
      return ufs === undefined ? [] : { blockId: id, ufs };
    }),
  );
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
