/**
 * Short-circuit access: a client on this host reads and writes block files by itself, and the
 * worker tells it the paths.
 *
 * OpenLocalBlock keeps the block from being evicted while the stream is open. CreateLocalBlock
 * makes a file for the client to write. When the client half-closes the stream, the worker computes
 * the checksums and completes the block; if the stream ends in any other way, the file is deleted.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import type { BlockId } from "../../base/common/ids.ts";
import { CHUNK_BYTES } from "../../base/common/limits.ts";
import type {
  CreateLocalBlockRequest,
  CreateLocalBlockResponseInit,
  OpenLocalBlockRequest,
  OpenLocalBlockResponseInit,
} from "../../network/proto/gen/block_worker.ts";
import type { BidiHandler } from "../../network/rpc/service.ts";
import { ALLUXIO_WAIT_MAX_MS } from "../store/eviction/space_allocator.ts";
import type { LocalBlock } from "../store/local_write.ts";
import type { BlockHold } from "../store/short_circuit.ts";
import { forJava } from "./java_errors.ts";
import { placeOf, type WriteDeps } from "./write_block.ts";

export function requiredBlockId(blockId: bigint | undefined): BlockId {
  if (blockId === undefined || blockId < 0n)
    throw new RockpoolError("INVALID_ARGUMENT", `There is no block ${blockId ?? "(none)"}`);
  return blockId as BlockId; // the client says that it is a block id
}

export function openLocalBlockHandler(
  deps: WriteDeps,
): BidiHandler<OpenLocalBlockRequest, OpenLocalBlockResponseInit> {
  return async (requests, out, context) => {
    let lock: BlockHold | null = null;
    try {
      for await (const request of requests) {
        if (lock !== null) continue;
        const blockId = requiredBlockId(request.blockId);
        const begunMs = deps.clock.monotonicMs();
        await deps.access.read(context, blockId, null);
        lock = await deps.store.lockLocal(blockId, context.signal, request.isOptional);
        if (request.promote === true) deps.store.promote(blockId);
        if (lock === null)
          throw new RockpoolError(
            "NOT_FOUND",
            `Block ${blockId} is not on this worker`,
            "Read it from another worker that has it",
          );
        const blockBytes = deps.store.lengthOf(blockId) ?? 0;
        const announced = Math.max(0, Math.min(request.length ?? 0, blockBytes));
        deps.counters.bytesReadShortCircuit += announced;
        const usage = deps.usage.at(deps.usage.clientOf(context), "shortCircuitRead", blockId);
        usage.localBytes += announced || blockBytes;
        if (announced === 0) usage.estimatedBytes += blockBytes;
        usage.workerMs += deps.clock.monotonicMs() - begunMs;
        deps.usage.countRead(usage, "cache", blockBytes);
        out.send({ path: lock.path, isInMemory: deps.store.isInMemory(blockId) });
      }
    } catch (error) {
      throw forJava(error);
    } finally {
      lock?.release();
    }
  };
}

export function createLocalBlockHandler(
  deps: WriteDeps,
): BidiHandler<CreateLocalBlockRequest, CreateLocalBlockResponseInit> {
  const { access, committer, counters, localWrites, store } = deps;
  return async (requests, out, context) => {
    let write: LocalBlock | null = null;
    let blockId: BlockId | null = null;
    let mayGoOn = false;
    let endImmovable = () => {};
    counters.writesActive++;
    try {
      for await (const request of requests) {
        const bytes = Math.max(0, request.spaceToReserve ?? CHUNK_BYTES);
        if (write === null) {
          blockId = requiredBlockId(request.blockId);
          await access.write(context, blockId);
          endImmovable = store.health.addImmovable(blockId);
          const isPinned = request.pinOnCreate === true;
          // Such a client does not wait for room: it goes on with UFS_FALLBACK_BLOCK.
          const mayOverflow = request.cleanupOnFailure === false;
          const options = {
            ...(!mayOverflow && { waitSignal: context.signal, waitMaxMs: ALLUXIO_WAIT_MAX_MS }),
            reserveBytes: bytes,
            isPinned,
            place: placeOf(request),
          };
          write = await store.createLocal(blockId, { ...options, mayOverflow });
          localWrites.add(blockId, write);
          out.send({ path: write.path });
        } else if (request.onlyReserveSpace === true) {
          mayGoOn = request.cleanupOnFailure === false;
          await write.reserve(bytes);
          mayGoOn = false;
          out.send({});
        } else
          throw new RockpoolError(
            "INVALID_ARGUMENT",
            `Block ${blockId} was opened already on this stream`,
            "Open another stream for another block",
          );
      }
      if (write !== null && blockId !== null && localWrites.has(blockId, write)) {
        const begunMs = deps.clock.monotonicMs();
        const lengthBytes = await write.commit();
        counters.bytesWrittenLocal += lengthBytes;
        await committer.commitWritten(blockId, lengthBytes, false);
        const usage = deps.usage.at(deps.usage.clientOf(context), "shortCircuitWrite", blockId);
        usage.operations++;
        usage.writtenBytes += lengthBytes;
        usage.workerMs += deps.clock.monotonicMs() - begunMs;
      }
    } catch (error) {
      throw forJava(error);
    } finally {
      counters.writesActive--;
      endImmovable();
      if (write !== null && blockId !== null)
        if (mayGoOn && !context.signal.aborted) localWrites.endLater(blockId, write);
        else await localWrites.end(blockId, write);
    }
  };
}
