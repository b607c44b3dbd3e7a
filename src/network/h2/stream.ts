/**
 * One stream of a connection, as its handler uses it.
 *
 * A server's stream ends when the server has sent everything, even if the client has not. A
 * client's stream ends when both have. After the end, or a reset by either side, calls have no
 * effect.
 * @module
 */
import { invariant } from "../../base/common/invariant.ts";
import { ErrorCode } from "./frame.ts";
import type { Sender } from "./outbox.ts";
import { SendQueue } from "./send_queue.ts";
import type { Field } from "./static_table.ts";

/** Longest header block. It must fit into a buffer for output, beside other frames. */
const BLOCK_BYTES_MAX = 32 * 1024;

/** Is told what the peer sends on a stream. */
export interface StreamHandler {
  /** The fields of a response, or trailers. */
  fields(fields: readonly Field[]): void;
  /** Received data, valid until this returns. Call `credit` to let the peer send more. */
  data(bytes: Buffer): void;
  /** Memory in which it would like its next data to arrive, so that it need not copy them. */
  target?(): Buffer | null;
  /** The peer has sent everything. */
  end(): void;
  /** Some waiting data was sent, so `pendingBytes` is smaller. */
  sent(): void;
  /**
   * The stream ended early: the peer reset it, or the connection is gone. No further call follows.
   */
  cut(errorCode: number): void;
}

/** Functions of the connection that a stream calls. */
export interface StreamHost {
  hasMore(stream: Http2Stream): void;
  credit(stream: Http2Stream, bytes: number): void;
  reset(stream: Http2Stream, errorCode: number): void;
  sentAll(stream: Http2Stream): void;
  /** The handler of a stream that was cut has finished. */
  settled(): void;
}

export class Http2Stream implements Sender {
  readonly id: number;
  readonly queue: SendQueue;
  readonly #host: StreamHost;
  handler: StreamHandler | null = null;
  sendWindowBytes: number;
  isQueued = false;
  /** Bytes that the peer may still send. */
  receiveWindowBytes: number;
  /** Received bytes that `credit` was not called for yet. */
  heldBytes = 0;
  /** Bytes of `credit` that the peer was not told of yet. */
  creditBytes = 0;
  /** Bytes that are missing from a body of known length; -1 when the length is unknown. */
  missingBytes = -1;
  hasReceivedFields = false;
  isRemoteEnded = false;
  /** Whether some data of the answer was sent. Resetting such a stream does not count as abuse. */
  hasSentData = false;
  #state: "open" | "cut" | "over" = "open";

  constructor(
    id: number,
    host: StreamHost,
    windows: { readonly send: number; readonly receive: number },
  ) {
    this.id = id;
    this.#host = host;
    this.queue = new SendQueue(id);
    this.sendWindowBytes = windows.send;
    this.receiveWindowBytes = windows.receive;
  }

  /** Data that waits to be sent. */
  get pendingBytes(): number {
    return this.queue.pendingBytes;
  }

  get isOpen(): boolean {
    return this.#state === "open";
  }

  /**
   * Sends a header block made by `encodeFields`: a request, a response, or trailers after all data.
   */
  sendFields(block: Uint8Array, isEnd: boolean): void {
    invariant(block.length <= BLOCK_BYTES_MAX, "a header block of ours fits in a buffer");
    this.#push({ isHeaders: true, bytes: block, isEnd, onTaken: null });
  }

  /**
   * Sends data. The bytes must not be changed before `onTaken`, which is also called if the stream
   * ends earlier.
   */
  sendData(bytes: Uint8Array, isEnd = false, onTaken: (() => void) | null = null): void {
    if (bytes.length > 0 || isEnd) this.#push({ isHeaders: false, bytes, isEnd, onTaken });
  }

  #push(item: Parameters<SendQueue["push"]>[0]): void {
    if (this.#state === "cut" && item.isEnd) this.#settle();
    if (this.#state !== "open") {
      item.onTaken?.();
      return;
    }
    invariant(!this.queue.isEnded, "nothing follows the end of a stream");
    this.queue.push(item);
    this.#host.hasMore(this);
  }

  /** Lets the peer send this many bytes more. As many must have been received before. */
  credit(bytes: number): void {
    if (this.#state === "open") this.#host.credit(this, bytes);
  }

  reset(errorCode: number = ErrorCode.cancel): void {
    if (this.#state === "cut") this.#settle();
    if (this.#state !== "open") return;
    this.close();
    this.#host.reset(this, errorCode);
  }

  #settle(): void {
    this.#state = "over";
    this.#host.settled();
  }

  sentData(): void {
    this.hasSentData = true;
    if (this.#state === "open") this.handler?.sent();
  }

  sentAll(): void {
    if (this.#state === "open") this.#host.sentAll(this);
  }

  /** Called by the connection when the stream has ended normally. */
  close(): void {
    this.#state = "over";
    this.queue.clear();
  }

  /**
   * Called by the connection when the peer has ended the stream. A handler may still work on it;
   * when it ends or resets the stream, `settled` follows.
   */
  cut(errorCode: number): void {
    this.#state = this.queue.isEnded ? "over" : "cut";
    // The handler is told first: room in the queue must not look like progress to it.
    this.handler?.cut(errorCode);
    this.queue.clear();
  }
}
