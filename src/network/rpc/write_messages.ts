/**
 * The messages of a WriteBlock stream between our clients and workers.
 *
 * In Alluxio a half-close commits the write. That is unsafe for clients on Node, whose HTTP/2
 * half-closes a stream before it resets it, so that an abandoned write can look finished. So our
 * clients announce in the first message that they commit explicitly, and send the committed length
 * in the last one. For clients without that announcement Alluxio's rule applies (Alluxio's own gRPC
 * resets a stream at once).
 *
 *     first   WriteRequest.command, is_commit_explicit, is_repeat, is_spare_only
 *     then    WriteRequest.chunk or .command, as in Alluxio; a block's command in a stream for the
 *             under store has the following bytes cached as that block, too
 *     last    commit_length and is_with_file, then the half-close
 * @module
 */

import { CHUNK_TAG } from "../../base/kernels/block_kernel.ts";
import type { Payload } from "../../data_plane/payload.ts";
import {
  BlockWorker,
  WriteRequest,
  type WriteRequestInit,
  type WriteResponse,
  type WriteResponseInit,
} from "../proto/gen/block_worker.ts";
import { WriteRequestExtra, type WriteRequestExtraInit } from "../proto/gen/rockpool_internal.ts";
import { FramedChunk, unframed } from "./chunks.ts";
import type { MethodShape, StreamCodec } from "./service.ts";

/** The receiver releases the payload of a chunk. */
export type WriteMessage = Omit<WriteRequest, "chunk"> &
  WriteRequestExtra & { readonly payload: Payload | undefined };
/** A payload is sent with its checksums, if it has them. */
export type WriteMessageInit = WriteRequestInit &
  WriteRequestExtraInit & { readonly payload?: Payload };

function encode(message: WriteMessageInit): Uint8Array {
  // Both parts are fields of one message, so they are joined.
  return Buffer.concat([WriteRequest.encode(message), WriteRequestExtra.encode(message)]);
}

const NO_EXTRA: WriteRequestExtra = {
  isCommitExplicit: undefined,
  commitLength: undefined,
  isRepeat: undefined,
  isWithFile: undefined,
  isSpareOnly: undefined,
};

function decode(bytes: Uint8Array): WriteMessage {
  const { command, chunk } = WriteRequest.decode(bytes);
  return { command, payload: chunk && unframed(chunk), ...WriteRequestExtra.decode(bytes) };
}

const chunks: StreamCodec<WriteMessage, WriteMessageInit>["chunks"] & object = {
  tag: CHUNK_TAG.write,
  frame: ({ payload }) => (payload ? FramedChunk.of(CHUNK_TAG.write, payload, payload.crcs) : null),
  wrap: (payload) => ({ command: undefined, payload, ...NO_EXTRA }),
};

export const writeBlockShape: MethodShape<
  WriteMessage,
  WriteResponse,
  WriteMessageInit,
  WriteResponseInit
> = { ...BlockWorker.methods.WriteBlock, request: { encode, decode, chunks } };
