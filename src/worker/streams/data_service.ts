/**
 * The worker's RPC services: Alluxio's BlockWorker and Rockpool's HeldBlocks for clients, and
 * Rockpool's WorkerControl for masters.
 * @module
 */

import {
  isRockpoolError,
  messageOf,
  RockpoolError,
  STATUS_CODES,
} from "../../base/common/errors.ts";
import type { BlockId } from "../../base/common/ids.ts";
import { Semaphore } from "../../base/world/concurrency.ts";
import {
  type AsyncCacheRequest,
  BlockWorker,
  type CacheRequest,
  type LoadRequest,
  TaskStatus,
} from "../../network/proto/gen/block_worker.ts";
import { HeldBlocks, WorkerControl } from "../../network/proto/gen/rockpool_internal.ts";
import { readBlockShape } from "../../network/rpc/read_messages.ts";
import { bidi, type CallContext, type ServiceTable, unary } from "../../network/rpc/service.ts";
import { writeBlockShape } from "../../network/rpc/write_messages.ts";
import type { BlockAddress } from "../api/worker_api.ts";
import type { ServiceState } from "../masters/service_state.ts";
import { clearCounters } from "../masters/worker_metrics.ts";
import type { BlockStore } from "../store/block_store.ts";
import type { CacheTask } from "./cache_jobs.ts";
import { dropCopy, type SpareCopyDeps } from "./drop_extra_copy.ts";
import { createLocalBlockHandler, openLocalBlockHandler, requiredBlockId } from "./local_block.ts";
import type { Persister } from "./persist_file.ts";
import { type PersistServiceDeps, persistMethods } from "./persist_service.ts";
import { type OtherCopies, readBlockHandler } from "./read_block.ts";
import type { ReadDeps } from "./read_types.ts";
import { type WriteDeps, writeBlockHandler } from "./write_block.ts";

export type DataServiceDeps = ReadDeps &
  OtherCopies &
  WriteDeps & {
    readonly persister: Persister;
    readonly isWorker: (address: BlockAddress) => Promise<boolean>;
  };

function taskOf(request: CacheRequest | AsyncCacheRequest, deps: DataServiceDeps): CacheTask {
  const { sourceHost, sourcePort, openUfsBlockOptions: ufs } = request;
  const named =
    sourceHost === undefined || sourceHost === "" || sourcePort === undefined
      ? null
      : { host: sourceHost, port: sourcePort };
  const lengthBytes = request.length ?? ufs?.blockSize;
  if (lengthBytes === undefined || lengthBytes <= 0)
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      `Cannot cache block ${request.blockId ?? "(none)"}: its length is not given`,
    );
  return {
    blockId: requiredBlockId(request.blockId),
    lengthBytes,
    source: named !== null && deps.isOwn(named) ? null : named,
    ufs: ufs ?? null,
  };
}

async function load(request: LoadRequest, deps: DataServiceDeps) {
  const outcomes = await Promise.all(
    request.blocks.map(async (block) => {
      const ufs = {
        ufsPath: block.ufsPath,
        mountId: block.mountId,
        offsetInFile: block.offsetInFile,
        blockSize: block.length,
      };
      try {
        const blockId = requiredBlockId(block.blockId);
        await deps.jobs.cache({ blockId, lengthBytes: block.length, source: null, ufs });
        return null;
      } catch (error) {
        if (!(error instanceof RockpoolError)) throw error;
        const isTransient = error.status === "UNAVAILABLE" || error.status === "RESOURCE_EXHAUSTED";
        return {
          block,
          code: STATUS_CODES[error.status],
          message: messageOf(error),
          retryable: isTransient,
        };
      }
    }),
  );
  const blockStatus = outcomes.filter((outcome) => outcome !== null);
  const failed = blockStatus.length;
  const status =
    failed === 0
      ? TaskStatus.SUCCESS
      : failed === outcomes.length
        ? TaskStatus.FAILURE
        : TaskStatus.PARTIAL_FAILURE;
  return { status, blockStatus };
}

export function blockWorkerTable(deps: DataServiceDeps): ServiceTable {
  const { methods, name } = BlockWorker;
  const { store, jobs, access } = deps;
  const allowed = async (task: CacheTask, context: CallContext) => {
    const ufs = await access.read(context, task.blockId, task.ufs);
    // This worker logs in at the source, which could pass that login on, and send other bytes.
    const isSafe = task.source === null || context.isMember || (await deps.isWorker(task.source));
    return { ...task, ufs, source: isSafe ? task.source : null };
  };
  return {
    name,
    isAuthenticated: true,
    methods: [
      bidi(readBlockShape, readBlockHandler(deps)),
      bidi(writeBlockShape, writeBlockHandler(deps)),
      bidi(methods.OpenLocalBlock, openLocalBlockHandler(deps)),
      bidi(methods.CreateLocalBlock, createLocalBlockHandler(deps)),
      unary(methods.Cache, async (request, context) => {
        const task = await allowed(taskOf(request, deps), context);
        if (request.async !== true) await jobs.cache(task);
        else jobs.cacheSoon(task);
        return {};
      }),
      unary(methods.AsyncCache, async (request, context) => {
        const task = await allowed(taskOf(request, deps), context);
        jobs.cacheSoon(task);
        return {};
      }),
      unary(methods.Load, async (request, context) => {
        await access.administer(context);
        return load(request, deps);
      }),
      unary(methods.RemoveBlock, async ({ blockId }, context) => {
        await access.administer(context);
        await context.requireAwaited(); // by now, this may be the only copy
        await store.remove(requiredBlockId(blockId));
        return {};
      }),
      unary(methods.MoveBlock, async ({ blockId, mediumType }, context) => {
        await access.administer(context);
        const id = requiredBlockId(blockId);
        if (!(await store.moveTo(id, mediumType ?? "")))
          throw new RockpoolError("NOT_FOUND", `Block ${id} is not on this worker`);
        return {};
      }),
      unary(methods.ClearMetrics, async (_request, context) => {
        await access.administer(context);
        clearCounters(deps.counters);
        return {};
      }),
      unary(methods.FreeWorker, async (_request, context) => {
        await access.administer(context);
        await context.requireAwaited();
        await store.removeAll();
        return {};
      }),
    ],
  };
}

/** Whether a block's files can still be opened; other programs may have removed them. */
export async function canOpen(store: Pick<BlockStore, "openReader">, id: BlockId) {
  try {
    const reader = await store.openReader(id);
    try {
      // The file of a block in an under store is opened by its first read.
      await reader?.fetch(reader.lengthBytes - 1);
    } finally {
      await reader?.close();
    }
    return reader !== null;
  } catch (error) {
    if (isRockpoolError(error, "DATA_LOSS") || isRockpoolError(error, "NOT_FOUND")) return false;
    throw error;
  }
}

/** Blocks in a distant under store would take longer one by one than clients wait. */
const OPENED_AT_ONCE = 25;

export function heldBlocksTable(isHeld: (id: BlockId) => Promise<boolean>): ServiceTable {
  return {
    name: HeldBlocks.name,
    isAuthenticated: true,
    methods: [
      unary(HeldBlocks.methods.FindMissing, async (request) => {
        const turns = new Semaphore(OPENED_AT_ONCE);
        const ask = (id: bigint) => turns.run(() => isHeld(requiredBlockId(id)));
        const held = await Promise.all(request.blockIds.map(ask));
        return { blockIds: request.blockIds.filter((_, at) => !held[at]) };
      }),
    ],
  };
}

export function workerControlTable(
  persisting: PersistServiceDeps,
  standing: ServiceState,
  copies: SpareCopyDeps & { readonly store: Pick<BlockStore, "has" | "isBeingWritten"> },
): ServiceTable {
  return {
    name: WorkerControl.name,
    isAuthenticated: true,
    isForMembers: true,
    methods: [
      ...persistMethods(persisting),
      unary(WorkerControl.methods.HasBlock, ({ blockId }) => {
        const id = requiredBlockId(blockId);
        return { isThere: copies.store.has(id) || copies.store.isBeingWritten(id) };
      }),
      unary(WorkerControl.methods.SetStanding, async (request) => {
        await standing.set(request);
        return {};
      }),
      unary(WorkerControl.methods.DropCopy, async ({ blockId, keeper }) => {
        await dropCopy(copies, requiredBlockId(blockId), keeper ?? null);
        return {};
      }),
    ],
  };
}
