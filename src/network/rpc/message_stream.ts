/**
 * Reads and writes the messages of a call with back-pressure, over grpc-js or our own HTTP/2.
 *
 * grpc-js reads 16 messages ahead, and its `write` counts messages instead of bytes. With messages
 * of 1 MiB both are too much for a process with many streams. So here one message is read ahead,
 * and the waiting output is limited in bytes.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import { invariant } from "../../base/common/invariant.ts";
import { Payload } from "../../data_plane/payload.ts";
import type { Incoming, Outgoing } from "./chunks.ts";
import type { Outbound, StreamCodec } from "./service.ts";

/** Two chunks of the size that clients request: one is being sent while the next one is made. */
const PENDING_BYTES_MAX = 2 * 1024 * 1024;
/** Below this, one such chunk waits at most. */
const PENDING_BYTES_LOW = 1.5 * 1024 * 1024;

/**
 * Whether a message announces that the client resets the stream, which counts as the reset.
 *
 * Clients of ours that use grpc-js send a zero byte, which is no valid protobuf message. Node's
 * HTTP/2 half-closes a stream before it resets it, and the two frames may arrive separately, so
 * that abandoned data would look complete. Where an end means a commit, this is not enough: see
 * write_messages.ts.
 */
export function isAbort(message: Incoming): boolean {
  return message.length === 1 && !(message instanceof Payload) && message[0] === 0;
}

/** The same bytes as a Buffer, as grpc-js requires. */
export function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes)
    ? bytes
    : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

/** Received messages of a call; a Readable of grpc-js is one. */
export interface MessageSource {
  /** The next waiting message; null when there is none now. */
  read(): Incoming | null;
}

/** Takes the messages to send. */
export interface MessageSink {
  /** False when the call has ended. */
  readonly writable: boolean;
  /** @param onTaken called when the message no longer waits */
  write(message: Outgoing, onTaken: () => void): unknown;
}

export type Decoder<T> = Pick<StreamCodec<T, never>, "decode" | "chunks">;
export type Encoder<S> = Pick<StreamCodec<unknown, S>, "encode" | "chunks">;

const notOneMessage = () => new RockpoolError("INVALID_ARGUMENT", "The call takes one message");

/** Iterates over the messages of a call. Only one consumer, with one `next` at a time. */
export class MessagePull<T> implements AsyncIterableIterator<T> {
  readonly #source: MessageSource;
  readonly #codec: Decoder<T>;
  readonly #onReturn: () => void;
  /** How the stream ended: null for success. Messages read ahead are still delivered before it. */
  #outcome: RockpoolError | null | undefined;
  /** True when the stream ended at once, so that messages read ahead are dropped. */
  #isCut = false;
  #wake: (() => void) | null = null;
  #isWaiting = false;

  constructor(source: MessageSource, codec: Decoder<T>, onReturn = () => {}) {
    this.#source = source;
    this.#codec = codec;
    this.#onReturn = onReturn;
  }

  #decode(message: Incoming): T {
    if (!(message instanceof Payload)) return this.#codec.decode(message);
    invariant(this.#codec.chunks !== undefined, "only a stream of chunks gets chunks");
    return this.#codec.chunks.wrap(message);
  }

  /** To be called when the source has a message. */
  ready(): void {
    const wake = this.#wake;
    this.#wake = null;
    wake?.();
  }

  /** The peer has ended the stream, with `failure` if it is not null. */
  finish(failure: RockpoolError | null): void {
    if (this.#outcome === undefined) this.#outcome = failure;
    this.ready();
  }

  /** Ends the stream at once. */
  cut(failure: RockpoolError): void {
    if (this.#outcome !== undefined && this.#outcome !== null) return;
    this.#outcome = failure;
    this.#isCut = true;
    this.ready();
  }

  async next(): Promise<IteratorResult<T, undefined>> {
    invariant(!this.#isWaiting, "a message stream has one consumer");
    this.#isWaiting = true;
    try {
      for (;;) {
        const bytes = this.#isCut ? null : this.#source.read();
        if (bytes !== null) return { value: this.#decode(bytes), done: false };
        if (this.#outcome === null) return { value: undefined, done: true };
        if (this.#outcome !== undefined) throw this.#outcome;
        await new Promise<void>((resolve) => {
          this.#wake = resolve;
        });
      }
    } finally {
      this.#isWaiting = false;
    }
  }

  /**
   * The message of a call with exactly one. @throws RockpoolError INVALID_ARGUMENT for any other
   * number
   */
  async only(): Promise<T> {
    const { value, done } = await this.next();
    if (done !== true && (await this.next()).done === true) return value;
    throw notOneMessage();
  }

  /** As {@link only}; undefined while the request is incomplete. */
  onlyNow(): T | undefined {
    if (this.#outcome !== null) return undefined;
    const bytes = this.#source.read();
    if (bytes !== null && this.#source.read() === null) return this.#decode(bytes);
    throw notOneMessage();
  }

  return(): Promise<IteratorResult<T, undefined>> {
    this.#onReturn();
    return Promise.resolve({ value: undefined, done: true });
  }

  [Symbol.asyncIterator](): this {
    return this;
  }
}

/** Sends messages, and tells when the sender must wait. */
export class MessagePush<S> implements Outbound<S> {
  readonly #sink: MessageSink;
  readonly #codec: Encoder<S>;
  #pendingBytes = 0;
  #failure: RockpoolError | null = null;
  #onEmpty: (() => void) | null = null;
  #waiters: { readonly resolve: () => void; readonly reject: (error: RockpoolError) => void }[] =
    [];

  constructor(sink: MessageSink, codec: Encoder<S>) {
    this.#sink = sink;
    this.#codec = codec;
  }

  send(message: S): boolean {
    if (this.#failure !== null || !this.#sink.writable) return false;
    const encoded = this.#codec.chunks?.frame(message) ?? this.#codec.encode(message);
    const { length } = encoded;
    this.#pendingBytes += length;
    this.#sink.write(encoded, () => this.#sent(length));
    return this.#pendingBytes < PENDING_BYTES_MAX;
  }

  #sent(lengthBytes: number): void {
    this.#pendingBytes -= lengthBytes;
    if (this.#pendingBytes === 0) this.#onEmpty?.();
    if (this.#pendingBytes > PENDING_BYTES_LOW || this.#waiters.length === 0) return;
    const waiters = this.#waiters;
    this.#waiters = [];
    for (const waiter of waiters) waiter.resolve();
  }

  drained(): Promise<void> {
    if (this.#failure !== null) return Promise.reject(this.#failure);
    if (this.#pendingBytes <= PENDING_BYTES_LOW) return Promise.resolve();
    return new Promise((resolve, reject) => this.#waiters.push({ resolve, reject }));
  }

  /** Resolves when the sink has taken all messages, or never will. Only one caller may wait. */
  emptied(): Promise<void> {
    if (this.#pendingBytes === 0 || this.#failure !== null) return Promise.resolve();
    return new Promise((resolve) => {
      this.#onEmpty = resolve;
    });
  }

  /** The peer is gone. Everybody who waits for room, now or later, gets `failure`. */
  fail(failure: RockpoolError): void {
    if (this.#failure !== null) return;
    this.#failure = failure;
    this.#onEmpty?.();
    const waiters = this.#waiters;
    this.#waiters = [];
    for (const waiter of waiters) waiter.reject(failure);
  }
}

/** The error for a stream's reader and writer when the peer is gone. */
export function cancelledBy(peer: string): RockpoolError {
  return new RockpoolError("CANCELLED", `The call was cancelled by ${peer}`);
}
