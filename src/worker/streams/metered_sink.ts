/**
 * Accounts the bytes and waits of a WriteBlock stream to its client.
 * @module
 */
import type { BlockId, InodeId } from "../../base/common/ids.ts";
import { parseStagingPath } from "../../base/common/staging.ts";
import { RequestType, type WriteRequestCommand } from "../../network/proto/gen/block_worker.ts";
import type { CallContext } from "../../network/rpc/service.ts";
import type { UsageMeter } from "../api/usage_meter.ts";
import type { Sink } from "./write_ufs_file.ts";

/** @param command the first one of the stream */
export async function meteredSink(
  opening: Sink | Promise<Sink>,
  command: WriteRequestCommand | undefined,
  context: CallContext,
  meter: UsageMeter,
): Promise<Sink> {
  const isThrough = command?.type === RequestType.UFS_FILE;
  // Alluxio's clients name the file only by its staging path.
  const staged = isThrough ? parseStagingPath(command.createUfsFileOptions?.ufsPath ?? "") : null;
  const id = (staged?.fileId ?? command?.id ?? -1n) as BlockId | InodeId; // looked up by the masters
  const client = meter.clientOf(context);
  const timed = async <T>(work: () => T | Promise<T>, bytes: number, operations: number) => {
    const begunMs = meter.clock.monotonicMs();
    try {
      return await work();
    } finally {
      const tookMs = meter.clock.monotonicMs() - begunMs;
      const usage = meter.at(client, isThrough ? "writeThrough" : "write", id);
      usage.operations += operations;
      usage.writtenBytes += bytes;
      usage[isThrough ? "storeMs" : "workerMs"] += tookMs;
      if (isThrough) context.noteStoreWait?.(tookMs);
    }
  };
  const sink = await timed(() => opening, 0, 1);
  return {
    append: (payload) => timed(() => sink.append(payload), payload.length, 0),
    flush: () => timed(() => sink.flush(), 0, 0),
    commit: (isWithFile) => timed(() => sink.commit(isWithFile), 0, 0),
    abort: () => sink.abort(),
  };
}
