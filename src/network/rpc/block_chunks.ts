/**
 * The client's side of a ReadBlock stream.
 *
 * The client sends no acknowledgements, although the protocol has them. The worker ends the call
 * after its last byte, and a message written after that would lose the bytes that are still on
 * their way. The transport's window limits what a slow reader holds up.
 * @module
 */

import { RockpoolError } from "../../base/common/errors.ts";
import type { Payload } from "../../data_plane/payload.ts";
import type { BidiCall } from "./channel.ts";
import type { ChunkResponse, ReadMessageInit } from "./read_messages.ts";

/** Time to wait for the worker's end of the call, which follows once it has cached the bytes. */
const END_MS = 1000;

/** Verified bytes of a range, in order. One `next` at a time. */
export interface ChunkStream {
  /** @returns null after the last byte */
  next(): Promise<Payload | null>;
  /** Must follow, and may come at any time. A waiting `next` then fails. */
  close(): void;
}

export type BlockRequest = ReadMessageInit & { readonly offset: number; readonly length: number };
type ReadCall = BidiCall<ReadMessageInit, ChunkResponse>;

/**
 * Gives exactly the requested bytes. Fails with the worker's error, with UNAVAILABLE when the
 * worker ends early or a chunk was damaged in transit, and with DATA_LOSS when it sends too much.
 */
export class BlockChunks implements ChunkStream {
  readonly #request: BlockRequest;
  readonly #from: string;
  readonly #opening: Promise<ReadCall>;
  #call: ReadCall | null = null;
  #receivedBytes = 0;
  #isClosed = false;
  #ended: Promise<void> | null = null;

  /** @param from "host:port" of the worker */
  constructor(opening: Promise<ReadCall>, request: BlockRequest, from: string) {
    this.#request = request;
    this.#from = from;
    this.#opening = opening.then((call) => {
      this.#call = call;
      if (this.#isClosed) call.cancel();
      else call.send(request);
      return call;
    });
    this.#opening.catch(() => {}); // thrown by `next`
  }

  async next(): Promise<Payload | null> {
    const call = this.#call ?? (await this.#opening);
    const { length, blockId } = this.#request;
    while (this.#receivedBytes < length) {
      const { value, done } = await call.responses.next();
      if (done === true)
        throw new RockpoolError(
          "UNAVAILABLE",
          `Worker ${this.#from} ended after ${this.#receivedBytes} of ${length} bytes of block ${blockId}`,
          "The block is read from elsewhere",
        );
      using chunk = value.payload;
      if (this.#receivedBytes + chunk.length > length)
        throw new RockpoolError("DATA_LOSS", `Worker ${this.#from} sent more than was asked for`);
      this.#receivedBytes += chunk.length;
      if (chunk.length > 0) return chunk.slice();
    }
    await this.#end(call);
    return null;
  }

  close(): void {
    this.#isClosed = true;
    if (this.#call === null) return;
    if (this.#receivedBytes < this.#request.length) this.#call.cancel();
    else void this.#end(this.#call);
  }

  /** A cancelled stream would look like a failure to the worker. All bytes are here by now. */
  #end(call: ReadCall): Promise<void> {
    this.#ended ??= (async () => {
      const timer = call.isOver() ? undefined : setTimeout(call.cancel, END_MS);
      if (timer !== undefined) {
        call.end();
        (await call.responses.next().catch(() => null))?.value?.payload.release();
      }
      clearTimeout(timer);
      call.cancel();
    })();
    return this.#ended;
  }
}
