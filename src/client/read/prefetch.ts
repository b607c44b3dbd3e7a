/**
 * Prefetch across the small files of a directory.
 *
 * Each byte that is read of an uncached file earns the prefetch of one more, so a sample fetches at
 * most twice its bytes. A job that reads more than a sample is taken for an epoch, and earns three
 * for each further byte. In a shuffled epoch, under a quarter of the reads wait for the store.
 * A job that reads what was prefetched goes in order, and earns as much until it has a short lead.
 * @module
 */
import { SMALL_FILE_BYTES } from "../../base/common/limits.ts";
import { byOwnership } from "../../base/common/placement.ts";
import {
  BlockPrefetch,
  type PrefetchedBlockInit,
} from "../../network/proto/gen/rockpool_internal.ts";
import type { ClientContext } from "../context.ts";
import type { FileStatus } from "../file_status.ts";
import type { WorkerView } from "../workers/block_policy.ts";
import { ufsOptions } from "./block_read.ts";

const BATCH_READS = 8;
/** A sample of a page. A random tenth of a dataset stays four standard deviations below it. */
const SAMPLE = { share: 1 / 8, extraCount: 16 };
const EPOCH_GAIN = 3;
/** So many of a batch's reads have found their files prefetched. A sample finds about one. */
const IN_ORDER_HITS = 6;
/** Unread files that hide the round trips of a fast reader. */
const IN_ORDER_LEAD = 32;
/** `done`: it was read, or needs no prefetch. */
const STATE = { untouched: 0, prefetched: 1, done: 2 } as const;
const CALL_MS = 5000;

function isColdAndSmall({ isPersisted, lengthBytes, blocks }: FileStatus): boolean {
  const isCold = isPersisted && blocks.length === 1 && blocks[0]?.locations.length === 0;
  return isCold && lengthBytes <= SMALL_FILE_BYTES;
}

/** In the order of their names. */
type Files = { readonly length: number; at(position: number): FileStatus | undefined };

/** Likely files are worth a place in the queue of a busy worker. */
export type Hint = { readonly files: readonly FileStatus[]; readonly isLikely: boolean };

export const NO_HINT: Hint = { files: [], isLikely: false };

/** Chooses the files to prefetch. Pure. */
export class PrefetchPlan {
  readonly #files: Files;
  readonly #states: Uint8Array;
  #creditBytes = 0;
  #readCount = 0;
  /** Files that are prefetched and not read yet. */
  #leadCount = 0;
  #batch = { bytes: 0, hitCount: 0 };

  constructor(files: Files) {
    this.#files = files;
    this.#states = new Uint8Array(files.length).fill(STATE.untouched);
  }

  /** @returns the files to prefetch now; they follow the one that is read */
  noteRead(position: number): Hint {
    const state = this.#states[position] ?? STATE.done;
    if (state === STATE.done) return NO_HINT;
    this.#states[position] = STATE.done;
    const file = this.#candidateAt(position);
    if (file === null) return NO_HINT;
    this.#batch.bytes += file.lengthBytes;
    if (state === STATE.prefetched) this.#batch.hitCount += 1;
    return ++this.#readCount % BATCH_READS === 0 ? this.#endBatch(position) : NO_HINT;
  }

  #endBatch(position: number): Hint {
    const { bytes, hitCount } = this.#batch;
    this.#batch = { bytes: 0, hitCount: 0 };
    this.#leadCount -= hitCount;
    const isEpoch = this.#readCount > SAMPLE.share * this.#files.length + SAMPLE.extraCount;
    const isInOrder = hitCount >= IN_ORDER_HITS;
    const gain = isEpoch || (isInOrder && this.#leadCount < IN_ORDER_LEAD) ? EPOCH_GAIN : 1;
    this.#creditBytes += gain * bytes;
    const files = this.#spendAfter(position, gain * BATCH_READS);
    this.#leadCount += files.length;
    return { files, isLikely: isEpoch || isInOrder };
  }

  #candidateAt(position: number): FileStatus | null {
    const file = this.#files.at(position);
    return file?.isLeased === true && isColdAndSmall(file) ? file : null;
  }

  #spendAfter(read: number, triesMax: number): FileStatus[] {
    const batch: FileStatus[] = [];
    const { length } = this.#files;
    for (let step = 1, tries = 0; step < length && tries < triesMax; step++) {
      const position = (read + step) % length;
      if (this.#states[position] !== STATE.untouched) continue;
      const file = this.#candidateAt(position);
      if (file === null) this.#states[position] = STATE.done;
      else tries += 1;
      if (file === null || file.lengthBytes > this.#creditBytes) continue;
      this.#states[position] = STATE.prefetched;
      this.#creditBytes -= file.lengthBytes;
      batch.push(file);
    }
    return batch;
  }
}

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
