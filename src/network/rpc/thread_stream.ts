/**
 * A call whose stream lies on a data thread. Whole messages pass between the two, and chunks pass
 * by reference.
 * @module
 */
import { LONG_CHUNK_BYTES } from "../../base/common/limits.ts";
import type { Endpoint } from "../../data_plane/link.ts";
import { Payload } from "../../data_plane/payload.ts";
import type { Http2Connection } from "../h2/connection.ts";
import type { Http2Stream } from "../h2/stream.ts";
import type { Outgoing } from "./chunks.ts";
import { FramedChunk } from "./chunks.ts";
import type { CallHandler, CallStream, StreamLimits } from "./grpc_stream.ts";
import { GrpcStream } from "./grpc_stream.ts";

/** Both sides acknowledge messages only once they add up to this, so short calls need none. */
export const ACKNOWLEDGED_BYTES = 512 * 1024;

export type StreamCommands = Pick<CallStream, "sendFields" | "halfClose" | "consumed" | "reset"> & {
  /** @param data of a chunk, of which `bytes` is the head */
  send(bytes: Uint8Array, data: Payload | null, isAcknowledged: boolean): void;
};
export type StreamEvents = CallHandler & { taken(): void };

/** The side of the call. */
export class ThreadStream implements CallStream {
  isOpen = true;
  readonly #thread: Endpoint<StreamCommands, StreamEvents>;
  readonly #onClose: () => void;
  readonly #untaken: (() => void)[] = [];
  #sentBytes = 0;
  #consumedBytes = 0;

  /** @param onClose given for a client's stream, which is over once the server has ended it */
  constructor(
    thread: Endpoint<StreamCommands, StreamEvents>,
    handler: CallHandler,
    onClose?: () => void,
  ) {
    this.#onClose = onClose ?? (() => {});
    this.#thread = thread.listen({
      fields: (fields) => handler.fields(fields),
      message: (message) => handler.message(message instanceof Payload ? message.slice() : message),
      malformed: (error) => handler.malformed(error),
      taken: () => this.#untaken.shift()?.(),
      end: (isWhole) => {
        handler.end(isWhole);
        if (onClose !== undefined) this.#close();
      },
      cut: (errorCode, isLost) => {
        handler.cut(errorCode, isLost);
        this.#close();
      },
    });
  }

  sendFields(block: Uint8Array, isEnd: boolean): void {
    this.#thread.send("sendFields", block, isEnd);
    if (isEnd) this.#close();
  }

  send(message: Outgoing, onTaken: () => void): void {
    // Long chunks go in pairs: one alone would fill the sender's limit.
    const isFirstOfPair =
      message.length >= LONG_CHUNK_BYTES && this.#sentBytes < ACKNOWLEDGED_BYTES;
    this.#sentBytes += message.length;
    const isDue = this.#sentBytes >= ACKNOWLEDGED_BYTES && !isFirstOfPair;
    // Behind a message that waits, all count against the sender's limit.
    const mayWait = this.#untaken.length > 0 || isDue;
    const isAcknowledged = this.isOpen && mayWait;
    if (!(message instanceof FramedChunk)) this.#thread.send("send", message, null, isAcknowledged);
    else this.#thread.send("send", message.head, message.data, isAcknowledged);
    if (isAcknowledged) {
      this.#sentBytes = 0;
      this.#untaken.push(onTaken);
    } else onTaken();
  }

  halfClose(): void {
    this.#thread.send("halfClose");
  }

  consumed(bytes: number): void {
    this.#consumedBytes += bytes;
    if (this.#consumedBytes < ACKNOWLEDGED_BYTES || !this.isOpen) return;
    this.#thread.send("consumed", this.#consumedBytes);
    this.#consumedBytes = 0;
  }

  reset(): void {
    if (this.isOpen) this.#thread.send("reset");
    this.#close();
  }

  #close(): void {
    if (!this.isOpen) return;
    this.isOpen = false;
    this.#thread.close();
    this.#onClose();
    for (const onTaken of this.#untaken.splice(0)) onTaken();
  }
}

/** The side of the socket. A server's stream stays until its call has sent the trailers. */
export function relayStream(
  main: Endpoint<StreamEvents, StreamCommands>,
  on: Http2Stream | Http2Connection,
  limits: StreamLimits,
): GrpcStream {
  const isClient = "open" in on;
  const handler: CallHandler = {
    fields: (fields) => main.send("fields", fields),
    message(message) {
      main.send("message", message);
      if (message instanceof Payload) message.release();
    },
    malformed: (error) => main.send("malformed", error),
    end(isWhole) {
      main.send("end", isWhole);
      if (isClient) queueMicrotask(reset);
    },
    cut(errorCode, isLost) {
      main.send("cut", errorCode, isLost);
      if (isClient) main.close();
    },
  };
  const stream = new GrpcStream(on, handler, { ...limits, slackBytes: ACKNOWLEDGED_BYTES });
  const reset = () => {
    stream.reset();
    main.close();
  };
  const taken = () => main.send("taken");
  main.listen({
    sendFields(block, isEnd) {
      stream.sendFields(block, isEnd);
      if (isEnd) main.close();
    },
    send(bytes, data, isAcknowledged) {
      const message = data === null ? bytes : new FramedChunk(Payload.of(bytes).bytes, data);
      stream.send(message, isAcknowledged ? taken : () => {});
    },
    halfClose: () => stream.halfClose(),
    consumed: (bytes) => stream.consumed(bytes),
    reset,
  });
  return stream;
}
