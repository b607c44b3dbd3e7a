/**
 * An HTTP/2 stream as a stream of gRPC messages. This is the part of a call that touches its bytes,
 * so it runs beside the socket: on the call's own thread, or on a data thread (thread_stream.ts).
 *
 * The peer gets more window as messages are consumed. So a stream holds at most one window and one
 * message.
 * @module
 */

import { RockpoolError } from "../../base/common/errors.ts";
import { invariant } from "../../base/common/invariant.ts";
import type { ChunkTag } from "../../base/kernels/block_kernel.ts";
import { copyOf } from "../../base/kernels/copy_bytes.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import { Payload } from "../../data_plane/payload.ts";
import type { Http2Connection } from "../h2/connection.ts";
import type { Field } from "../h2/static_table.ts";
import type { Http2Stream, StreamHandler } from "../h2/stream.ts";
import type { Incoming, Outgoing } from "./chunks.ts";
import { FramedChunk, openChunk } from "./chunks.ts";
import { MessageAssembler, PREFIX_BYTES, prefixOf } from "./message_assembler.ts";

/** The transport of one call. */
export interface CallStream {
  readonly isOpen: boolean;
  /** @param isEnd true for a server's trailers, after which nothing is received */
  sendFields(block: Uint8Array, isEnd: boolean): void;
  /** @param onTaken called when the message no longer waits, also if it is never sent */
  send(message: Outgoing, onTaken: () => void): void;
  halfClose(): void;
  /** Reports that the call has taken messages, of so many bytes by `weightOf`. */
  consumed(bytes: number): void;
  reset(): void;
}

/** Is told what the peer sends. */
export interface CallHandler {
  fields(fields: readonly Field[]): void;
  message(message: Incoming): void;
  /** No further message follows. */
  malformed(error: RockpoolError): void;
  /** @param isWhole false when the last message is cut off */
  end(isWhole: boolean): void;
  /** The peer has reset the stream, or the connection is lost. */
  cut(errorCode: number, isLost: boolean): void;
}

export type StreamLimits = {
  readonly messageBytesMax: number;
  /** Set if the peer sends chunks. */
  readonly chunkTag?: ChunkTag | undefined;
  /** So many bytes may wait unconsumed before the window closes. Default: 0. */
  readonly slackBytes?: number;
};

export const weightOf = ({ length }: Incoming) => PREFIX_BYTES + length;

export class GrpcStream implements CallStream, StreamHandler {
  readonly #stream: Http2Stream;
  readonly #handler: CallHandler;
  readonly #limits: StreamLimits;
  readonly #connection: Pick<Http2Connection, "isFailed"> | null;
  /** Null once further bytes are dropped. */
  #assembler: MessageAssembler | null;
  #unconsumedBytes = 0;
  /** Received bytes for which the peer has no new window yet. */
  #owedBytes = 0;

  /** @param on a server's stream, or the connection on which a client opens one */
  constructor(on: Http2Stream | Http2Connection, handler: CallHandler, limits: StreamLimits) {
    const pool = limits.chunkTag === undefined ? null : dataPlane().pool;
    this.#assembler = new MessageAssembler(limits.messageBytesMax, pool, this.#deliver);
    this.#handler = handler;
    this.#limits = limits;
    this.#connection = "open" in on ? on : null;
    this.#stream = "open" in on ? on.open(this) : on;
  }

  fields(fields: readonly Field[]): void {
    this.#handler.fields(fields);
  }

  data(bytes: Buffer): void {
    this.#owedBytes += bytes.length;
    try {
      this.#assembler?.add(bytes);
    } catch (error) {
      if (!(error instanceof RockpoolError)) throw error;
      this.#stopReceiving();
      this.#handler.malformed(error);
    }
    this.consumed(0);
  }

  target(): Buffer | null {
    return this.#assembler?.target ?? null;
  }

  readonly #deliver = (message: Incoming): void => {
    const { chunkTag } = this.#limits;
    const isEncoded = chunkTag === undefined || !(message instanceof Payload);
    const taken = isEncoded ? message : (openChunk(message, chunkTag) ?? copyOf(message.bytes));
    this.#unconsumedBytes += weightOf(taken);
    this.#handler.message(taken);
  };

  end(): void {
    const isWhole = this.#assembler?.isBetween ?? true;
    this.#stopReceiving();
    this.#handler.end(isWhole);
  }

  sent(): void {} // `onTaken` tells of whole messages

  cut(errorCode: number): void {
    this.#stopReceiving();
    this.#handler.cut(errorCode, this.#connection?.isFailed === true);
  }

  #stopReceiving(): void {
    this.#assembler?.close();
    this.#assembler = null;
  }

  get isOpen(): boolean {
    return this.#stream.isOpen;
  }

  sendFields(block: Uint8Array, isEnd: boolean): void {
    if (isEnd) this.#stopReceiving();
    this.#stream.sendFields(block, isEnd);
  }

  send(message: Outgoing, onTaken: () => void): void {
    const stream = this.#stream;
    stream.sendData(prefixOf(message.length));
    if (message instanceof FramedChunk) this.#sendChunk(message, onTaken);
    else if (message.length > 0) stream.sendData(message, false, onTaken);
    else onTaken();
  }

  #sendChunk(chunk: FramedChunk, onTaken: () => void): void {
    invariant(chunk.data.length > 0, "a chunk has data");
    const data = chunk.data.slice();
    this.#stream.sendData(chunk.head);
    this.#stream.sendData(data.bytes, false, () => {
      data.release();
      onTaken();
    });
  }

  halfClose(): void {
    this.#stream.sendData(new Uint8Array(0), true);
  }

  consumed(bytes: number): void {
    this.#unconsumedBytes -= bytes;
    const keepsUp = this.#unconsumedBytes <= (this.#limits.slackBytes ?? 0);
    const creditBytes = keepsUp ? this.#owedBytes : Math.min(this.#owedBytes, bytes);
    this.#owedBytes -= creditBytes;
    if (creditBytes > 0) this.#stream.credit(creditBytes);
  }

  reset(): void {
    this.#stopReceiving();
    this.#stream.reset();
  }
}
