/**
 * Prefetch across the small files of a directory.
 *
 * Each byte that is read of an uncached file earns the prefetch of one more, so no pattern of reads
 * fetches more than twice its bytes. In a shuffled epoch, 1/e of the reads wait for the store.
 * @module
 */
import { SMALL_FILE_BYTES } from "../../common/limits.ts";
import { byOwnership } from "../../common/placement.ts";
import { BlockPrefetch, type PrefetchedBlockInit } from "../../proto/gen/rockpool_internal.ts";
import type { ClientContext } from "../context.ts";
import type { FileStatus } from "../file_status.ts";
import type { WorkerView } from "../workers/block_policy.ts";
import { ufsOptions } from "./block_read.ts";

const BATCH_READS = 8;
/** How far past a read file the next ones are sought. */
const SCAN_MAX = 1000;
const CALL_MS = 5000;

function isColdAndSmall({ isPersisted, lengthBytes, blocks }: FileStatus): boolean {
  const isCold = isPersisted && blocks.length === 1 && blocks[0]?.locations.length === 0;
  return isCold && lengthBytes <= SMALL_FILE_BYTES;
}

/** Chooses the files to prefetch. Pure. */
export class PrefetchPlan {
  /** In the order of their names. */
  readonly #files: { readonly status: FileStatus; isFetched: boolean }[] = [];
  /** Positions in `#files`, by name. */
  readonly #unread = new Map<string, number>();
  #creditBytes = 0;
  #readCount = 0;

  add(children: readonly FileStatus[]): void {
    for (const status of children.filter(isColdAndSmall))
      this.#unread.set(status.name, this.#files.push({ status, isFetched: false }) - 1);
  }

  /** @returns the files to prefetch now; they follow the one that is read */
  noteRead(name: string): FileStatus[] {
    const at = this.#unread.get(name) ?? -1;
    const file = this.#files[at];
    if (file === undefined) return [];
    this.#unread.delete(name);
    file.isFetched = true;
    this.#creditBytes += file.status.lengthBytes;
    return ++this.#readCount % BATCH_READS === 0 ? this.#spendAfter(at) : [];
  }

  #spendAfter(at: number): FileStatus[] {
    const batch: FileStatus[] = [];
    const count = this.#files.length;
    for (let step = 1; step < Math.min(count, SCAN_MAX) && batch.length < BATCH_READS; step++) {
      const file = this.#files[(at + step) % count];
      if (file?.isFetched !== false || file.status.lengthBytes > this.#creditBytes) continue;
      file.isFetched = true;
      this.#creditBytes -= file.status.lengthBytes;
      batch.push(file.status);
    }
    return batch;
  }
}

/** Names files to the workers that their reads will go to. */
export async function prefetch(
  context: ClientContext,
  files: readonly FileStatus[],
): Promise<void> {
  const workers = (await context.workers.list(null)).filter(({ isLive }) => isLive);
  const batches = new Map<WorkerView, PrefetchedBlockInit[]>();
  for (const file of files.filter(isColdAndSmall))
    for (const { id } of file.blocks) {
      const [owner] = byOwnership(id, workers);
      const ufs = ufsOptions(
        file,
        { id, blockLengthBytes: file.lengthBytes },
        "CACHE",
        context.user,
      );
      if (owner !== undefined && ufs !== undefined)
        batches.set(owner, [...(batches.get(owner) ?? []), { blockId: id, ufs }]);
    }
  const calls = Array.from(batches, ([{ address }, blocks]) =>
    context.workerPort.unary(address, BlockPrefetch.methods.Prefetch, { blocks }, CALL_MS),
  );
  await Promise.all(calls);
}
