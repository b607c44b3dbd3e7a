/**
 * Sources of a block's bytes for a read: the block on this worker, or the file in the under store.
 * @module
 */
import { RockpoolError } from "../../common/errors.ts";
import type { BlockId } from "../../common/ids.ts";
import type { SlotPool } from "../../kernels/slot_pool.ts";
import type { OpenUfsBlockOptions } from "../../proto/gen/protocol.ts";
import type { Timers } from "../../world/ports.ts";
import type { DataEvent, WorkerCounters } from "../api/worker_api.ts";
import type { Committer } from "../masters/committer.ts";
import type { BlockReader } from "../store/block_reader.ts";
import type { BlockStore } from "../store/block_store.ts";
import type { CacheJobs } from "./cache_jobs.ts";
import { isInUfs } from "./cache_jobs.ts";
import type { FramePool } from "./chunk_codec.ts";
import type { DataAccess } from "./data_access.ts";
import type { StoreFiles } from "./store_files.ts";
import { UfsBlock } from "./ufs_block.ts";

/** After caching a block, the end of the stream waits this long for the master to learn of it. */
const COMMIT_WAIT_MS = 500;
/**
 * Messages in one batch. Clients may ask for chunks of one byte, so bounding a batch's bytes is not
 * enough.
 */
const BATCH_MESSAGES_MAX = 64;

export type ReadDeps = {
  readonly store: BlockStore;
  readonly slots: SlotPool;
  readonly frames: FramePool;
  readonly storeFiles: StoreFiles;
  readonly jobs: CacheJobs;
  readonly committer: Committer;
  readonly counters: WorkerCounters;
  readonly timers: Timers;
  readonly access: DataAccess;
  readonly onEvent: (event: DataEvent) => void;
};

export type BlockRange = {
  readonly blockId: BlockId;
  readonly startBytes: number;
  readonly endBytes: number;
  readonly chunkBytes: number;
  readonly ufs: OpenUfsBlockOptions | null;
};

/** Messages ready to be sent, and how many bytes of the block they carry. */
export type Batch = {
  readonly messages: readonly {
    readonly message: Buffer;
    readonly lengthBytes: number;
    /** To be called once the transport has sent the message. Null: nothing to release. */
    readonly release: (() => void) | null;
  }[];
  readonly lengthBytes: number;
};

export interface BlockSource {
  readonly kind: "local" | "ufs";
  /** End of the source's bytes, at most the end of the range. */
  readonly endBytes: number;
  /**
   * Reads the next messages from a position before `endBytes`. Null when the source has fewer bytes
   * than expected.
   */
  read(positionBytes: number): Promise<Batch | null>;
  /** Must not be called while `read` runs. */
  close(): Promise<void>;
}

/**
 * Opens the local block, or else the under store. @throws RockpoolError NOT_FOUND when there is
 * none; DATA_LOSS when it is damaged
 */
export async function openSource(range: BlockRange, deps: ReadDeps): Promise<BlockSource> {
  const { blockId, ufs } = range;
  try {
    const reader = await deps.store.openReader(blockId);
    if (reader !== null) return localSource(reader, range, deps);
  } catch (error) {
    if (!isSomewhereElse(error, range)) throw error;
    deps.onEvent({ kind: "readFellBack", blockId, reason: error.message });
  }
  if (isInUfs(ufs)) return openUfsSource(range, ufs, deps);
  if (range.ufs !== null) {
    const { noCache } = range.ufs;
    // Alluxio's client opened the file before it was persisted, and does not look again.
    const place = await deps.storeFiles.persistedPlaceOf(blockId);
    if (place !== null) return openUfsSource(range, { ...place, noCache }, deps);
  }
  throw new RockpoolError(
    "NOT_FOUND",
    `Block ${blockId} is not on this worker`,
    "Read it from another worker that has it",
  );
}

/** Whether the read can go on from the under store after an error of the local block. */
export function isSomewhereElse(error: unknown, range: BlockRange): error is RockpoolError {
  return (
    isInUfs(range.ufs) &&
    error instanceof RockpoolError &&
    error.status !== "CANCELLED" &&
    error.status !== "INVALID_ARGUMENT"
  );
}

function localSource(reader: BlockReader, range: BlockRange, deps: ReadDeps): BlockSource {
  const { slots, frames, counters } = deps;
  const endBytes = Math.min(range.endBytes, reader.lengthBytes);
  return {
    kind: "local",
    endBytes,
    async read(positionBytes) {
      if (reader.isFar) await reader.fetch(positionBytes);
      const slot = slots.take() ?? (await slots.whenFree());
      let isKept = false;
      try {
        const wanted = Math.min(endBytes - positionBytes, range.chunkBytes * BATCH_MESSAGES_MAX);
        const verified = await reader.read(slot, positionBytes, wanted);
        counters.bytesReadLocal += verified.length;
        const { length: lengthBytes } = verified;
        const whole = lengthBytes <= range.chunkBytes ? frames.inSlot(slot, verified) : null;
        isKept = whole !== null;
        if (whole !== null) return { messages: [{ ...whole, lengthBytes }], lengthBytes };
        const messages: Batch["messages"][number][] = [];
        for (let at = 0; at < verified.length; at += range.chunkBytes) {
          const data = verified.subarray(at, at + range.chunkBytes);
          messages.push({ ...frames.framed(data), lengthBytes: data.length });
        }
        return { messages, lengthBytes };
      } finally {
        if (!isKept) slots.release(slot);
      }
    },
    close: () => reader.close(),
  };
}

/**
 * Reads a block from the under store. When the client reads the whole block, it is cached on the
 * way; when only a part, the block is fetched in the background afterwards.
 */
async function openUfsSource(
  range: BlockRange,
  ufs: OpenUfsBlockOptions,
  deps: ReadDeps,
): Promise<BlockSource> {
  const { blockId } = range;
  const blockBytes = ufs.blockSize ?? range.endBytes;
  const endBytes = Math.min(range.endBytes, blockBytes);
  // Without the block's length, a part from its beginning would count as the whole.
  const isKept = ufs.noCache !== true && ufs.blockSize !== undefined;
  const isWhole = range.startBytes === 0 && endBytes === blockBytes;
  const block = await UfsBlock.open(deps, blockId, ufs, isKept && isWhole ? blockBytes : null);
  let isHere = false;
  return {
    kind: "ufs",
    endBytes,
    async read(positionBytes) {
      const wanted = Math.min(range.chunkBytes, endBytes - positionBytes);
      const read = await block.read(positionBytes, wanted);
      if (read === null) return null;
      deps.counters.bytesReadUfs += read.lengthBytes;
      if (positionBytes + read.lengthBytes === blockBytes)
        isHere = await block.keepIfWhole(blockBytes);
      return { messages: [read], lengthBytes: read.lengthBytes };
    },
    async close() {
      await block.close();
      if (isHere) await tellOfCached(blockId, blockBytes, deps);
      else if (isKept && !deps.store.has(blockId) && !deps.store.isBeingWritten(blockId))
        deps.jobs.cacheSoon({ blockId, lengthBytes: blockBytes, source: null, ufs });
    },
  };
}

async function tellOfCached(blockId: BlockId, lengthBytes: number, deps: ReadDeps): Promise<void> {
  deps.counters.blocksCached++;
  deps.counters.bytesCached += lengthBytes;
  deps.onEvent({ kind: "blockCached", blockId, lengthBytes });
  const committed = deps.committer.commitCached(blockId, lengthBytes);
  await new Promise<void>((resolve, reject) => {
    const timer = deps.timers.after(COMMIT_WAIT_MS, resolve);
    committed.then(resolve, reject).finally(() => timer.cancel());
  });
}
