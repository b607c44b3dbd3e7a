/**
 * Writes and reads whole blocks in the tests of a worker.
 * @module
 */
import { fileIdOf } from "../../base/common/ids.ts";
import { CHUNK_BYTES } from "../../base/common/limits.ts";
import { stagingPathIn } from "../../base/common/staging.ts";
import {
  BlockWorker,
  type ReadRequestInit,
  type WriteRequestCommandInit,
} from "../../network/proto/gen/block_worker.ts";
import type { RpcChannel } from "../../network/rpc/channel.ts";
import { writeBlockShape } from "../../network/rpc/write_messages.ts";

export async function writeBlock(
  channel: RpcChannel,
  command: WriteRequestCommandInit,
  bytes: Uint8Array,
  isRepeat = false,
): Promise<void> {
  const call = await channel.bidi(writeBlockShape);
  call.send({
    command: { spaceToReserve: CHUNK_BYTES, ...command },
    isCommitExplicit: true,
    isRepeat,
  });
  for (let at = 0; at < bytes.length; at += CHUNK_BYTES)
    call.send({ chunk: { data: bytes.subarray(at, at + CHUNK_BYTES) } });
  call.send({ commitLength: bytes.length });
  call.end();
  for await (const _ of call.responses);
}

/** The only kind of name under which a worker writes a client's bytes to a store. */
export const STAGING_NAME = stagingPathIn("", "ab", fileIdOf(1n)).slice(1);

/** The last block of a file that waits for its store. @returns the worker to be named */
export async function writeLast(
  channel: RpcChannel,
  command: WriteRequestCommandInit,
  data: Uint8Array,
) {
  const call = await channel.bidi(writeBlockShape);
  call.send({ command: { pinOnCreate: true, ...command }, isCommitExplicit: true });
  call.send({ chunk: { data } });
  call.send({ commitLength: data.length, isWithFile: true });
  call.end();
  let workerId: bigint | undefined;
  for await (const response of call.responses) workerId = response.lastBlockWorkerId;
  return workerId;
}

export async function readBlock(channel: RpcChannel, request: ReadRequestInit): Promise<Buffer> {
  const call = await channel.bidi(BlockWorker.methods.ReadBlock);
  call.send({ offset: 0, chunkSize: CHUNK_BYTES, ...request });
  const pieces: Uint8Array[] = [];
  for await (const { chunk } of call.responses) pieces.push(chunk?.data ?? new Uint8Array());
  return Buffer.concat(pieces);
}
