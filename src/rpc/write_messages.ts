/**
 * The messages of a WriteBlock stream between our clients and workers.
 *
 * In Alluxio a half-close commits the write. That is unsafe for clients on Node, whose HTTP/2
 * half-closes a stream before it resets it, so that an abandoned write can look finished. So our
 * clients announce in the first message that they commit explicitly, and send the committed length
 * in the last one. For clients without that announcement Alluxio's rule applies (Alluxio's own gRPC
 * resets a stream at once).
 *
 *     first   WriteRequest.command, is_commit_explicit, is_repeat
 *     then    WriteRequest.chunk or .command, as in Alluxio; a block's command in a stream for the
 *             under store has the following bytes cached as that block, too
 *     last    commit_length and is_with_file, then the half-close
 * @module
 */
import {
  BlockWorker,
  WriteRequest,
  type WriteRequestInit,
  type WriteResponse,
  type WriteResponseInit,
} from "../proto/gen/block_worker.ts";
import { WriteRequestExtra, type WriteRequestExtraInit } from "../proto/gen/rockpool_internal.ts";
import type { MethodShape } from "./service.ts";

export type WriteMessage = WriteRequest & WriteRequestExtra;
export type WriteMessageInit = WriteRequestInit &
  WriteRequestExtraInit & {
    /** A whole message that {@link putChunkHead} has completed, instead of all else. */
    readonly encoded?: Uint8Array;
  };

/** Room for the head of a chunk of up to 2 MiB. */
export const CHUNK_HEAD_BYTES = 8;

/**
 * Completes a message whose bytes are there already, from CHUNK_HEAD_BYTES on:
 * 12 <length> 0A <length of the bytes> <bytes>.
 * @returns where the message begins
 */
export function putChunkHead(memory: Uint8Array, lengthBytes: number): number {
  const inner = varintBytes(lengthBytes);
  const head = [0x12, ...varintBytes(1 + inner.length + lengthBytes), 0x0a, ...inner];
  const start = CHUNK_HEAD_BYTES - head.length;
  memory.set(head, start);
  return start;
}

function encodeChunk(bytes: Uint8Array): Uint8Array {
  const memory = Buffer.allocUnsafeSlow(CHUNK_HEAD_BYTES + bytes.length);
  memory.set(bytes, CHUNK_HEAD_BYTES);
  return memory.subarray(putChunkHead(memory, bytes.length));
}

function varintBytes(value: number): number[] {
  const bytes: number[] = [];
  let rest = value;
  for (; rest >= 0x80; rest >>>= 7) bytes.push((rest & 0x7f) | 0x80);
  bytes.push(rest);
  return bytes;
}

function encode(message: WriteMessageInit): Uint8Array {
  if (message.encoded !== undefined) return message.encoded;
  if (message.chunk?.data !== undefined) return encodeChunk(message.chunk.data);
  // Both parts are fields of one message, so they are joined.
  return Buffer.concat([WriteRequest.encode(message), WriteRequestExtra.encode(message)]);
}

const NO_EXTRA: WriteRequestExtra = {
  isCommitExplicit: undefined,
  commitLength: undefined,
  isRepeat: undefined,
  isWithFile: undefined,
};

function decode(bytes: Uint8Array): WriteMessage {
  const { command, chunk } = WriteRequest.decode(bytes);
  // There are many chunks, and they have no other fields.
  const { isCommitExplicit, commitLength, isRepeat, isWithFile } =
    chunk === undefined ? WriteRequestExtra.decode(bytes) : NO_EXTRA;
  return { command, chunk, isCommitExplicit, commitLength, isRepeat, isWithFile };
}

export const writeBlockShape: MethodShape<
  WriteMessage,
  WriteResponse,
  WriteMessageInit,
  WriteResponseInit
> = { ...BlockWorker.methods.WriteBlock, request: { encode, decode } };
