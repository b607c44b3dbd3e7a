/**
 * The messages that begin a ReadBlock stream.
 *
 * After any error but OUT_OF_RANGE Alluxio's clients try again for minutes. Our clients give up
 * after others, too, and say so, since to them OUT_OF_RANGE means that the file has changed.
 * @module
 */
import { BlockWorker, ReadRequest, type ReadRequestInit } from "../proto/gen/block_worker.ts";
import { ReadRequestExtra, type ReadRequestExtraInit } from "../proto/gen/rockpool_internal.ts";
import type { MethodShape } from "./service.ts";

export type ReadMessage = ReadRequest & ReadRequestExtra;
export type ReadMessageInit = ReadRequestInit & ReadRequestExtraInit;

const { ReadBlock } = BlockWorker.methods;
const OURS = ReadRequestExtra.encode({ knowsRefusals: true });

/** ReadBlock as our clients and workers call it. */
export const readBlockCall = {
  ...ReadBlock,
  request: {
    ...ReadBlock.request,
    encode: (request: ReadMessageInit) => {
      const parts = [ReadRequest.encode(request), OURS];
      if (request.routing !== undefined) parts.push(ReadRequestExtra.encode(request));
      return Buffer.concat(parts);
    },
  },
};

/** ReadBlock as workers serve it; their responses are encoded already. */
export const readBlockShape: MethodShape<ReadMessage, Uint8Array> = {
  ...ReadBlock,
  request: {
    encode: (message) =>
      Buffer.concat([ReadRequest.encode(message), ReadRequestExtra.encode(message)]),
    decode: (bytes) => Object.assign(ReadRequest.decode(bytes), ReadRequestExtra.decode(bytes)),
  },
  response: { encode: (message) => message, decode: (bytes) => bytes },
};
