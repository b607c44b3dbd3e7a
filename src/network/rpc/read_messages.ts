/**
 * The messages of a ReadBlock stream.
 *
 * After any error but OUT_OF_RANGE Alluxio's clients try again for minutes. Our clients give up
 * after others, too, and say so, since to them OUT_OF_RANGE means that the file has changed.
 * @module
 */

import { InvariantError, unreachable } from "../../base/common/invariant.ts";
import { CHUNK_TAG } from "../../base/kernels/block_kernel.ts";
import type { Payload } from "../../data_plane/payload.ts";
import { BlockWorker, ReadRequest, type ReadRequestInit } from "../proto/gen/block_worker.ts";
import { ReadRequestExtra, type ReadRequestExtraInit } from "../proto/gen/rockpool_internal.ts";
import { checksumMismatch, type FramedChunk, flattened } from "./chunks.ts";
import type { MethodShape } from "./service.ts";

export type ReadMessage = ReadRequest & ReadRequestExtra;
export type ReadMessageInit = ReadRequestInit & ReadRequestExtraInit;

/** The receiver releases it. */
export type ChunkResponse = { readonly payload: Payload };

const { ReadBlock } = BlockWorker.methods;
const OURS = ReadRequestExtra.encode({ knowsRefusals: true, wantsChecksums: true });

/** A worker sends nothing but chunks, so the head of this one was damaged. */
function otherResponse(): never {
  throw checksumMismatch();
}

/** ReadBlock as our clients and workers call it. */
export const readBlockCall: MethodShape<ReadRequest, ChunkResponse, ReadMessageInit, never> = {
  ...ReadBlock,
  request: {
    ...ReadBlock.request,
    encode: (request: ReadMessageInit) => {
      const parts = [ReadRequest.encode(request), OURS];
      if (request.routing !== undefined || request.suspectsDamage || request.isScan)
        parts.push(ReadRequestExtra.encode(request));
      return Buffer.concat(parts);
    },
  },
  response: {
    encode: unreachable,
    decode: otherResponse,
    chunks: { tag: CHUNK_TAG.read, frame: unreachable, wrap: (payload) => ({ payload }) },
  },
};

function notReceived(): never {
  throw new InvariantError("A worker does not receive its own responses");
}

/** ReadBlock as workers serve it; its responses are framed already. */
export const readBlockShape: MethodShape<ReadMessage, never, ReadMessage, FramedChunk> = {
  ...ReadBlock,
  request: {
    encode: (message) =>
      Buffer.concat([ReadRequest.encode(message), ReadRequestExtra.encode(message)]),
    decode: (bytes) => Object.assign(ReadRequest.decode(bytes), ReadRequestExtra.decode(bytes)),
  },
  response: {
    encode: flattened,
    decode: notReceived,
    chunks: { tag: CHUNK_TAG.read, frame: (chunk) => chunk, wrap: notReceived },
  },
};
