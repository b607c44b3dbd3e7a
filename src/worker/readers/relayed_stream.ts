/**
 * Joins a client's stream to one to the worker. A sender gets window only for bytes that have left
 * on the other side, so flow control holds from end to end.
 * @module
 */
import { fieldOf } from "../../h2/fields.ts";
import { ErrorCode } from "../../h2/frame.ts";
import { encodeFields } from "../../h2/hpack.ts";
import type { Field } from "../../h2/static_table.ts";
import type { Http2Stream, StreamHandler } from "../../h2/stream.ts";
import { prefixOf } from "../../rpc/message_assembler.ts";

/** The connection to the worker that belongs to one of a client. */
export interface Upstream {
  /** Null when the worker takes no more streams. */
  open(fields: readonly Field[], handler: StreamHandler): Http2Stream | null;
  /** Closes the client's connection if this one is lost: clients retry only after that. */
  propagateLoss(): void;
}

const EMPTY = new Uint8Array(0);
/** Node pools shorter buffers itself. */
const POOLED_BYTES_MIN = 4096;
const POOL_BYTES_MAX = 4 * 1024 * 1024;
/** Unused buffers, by the logarithm of their length. */
const pools: Buffer[][] = [];

/** Sends a copy, since received bytes lie in a buffer that all sockets share. */
function forward(bytes: Buffer, from: Http2Stream, to: Http2Stream): void {
  const { length } = bytes;
  if (length < POOLED_BYTES_MIN) {
    to.sendData(Buffer.from(bytes), false, () => from.credit(length));
    return;
  }
  const bits = 32 - Math.clz32(length - 1);
  pools[bits] ??= [];
  const pool = pools[bits];
  const copy = pool.pop() ?? Buffer.allocUnsafeSlow(1 << bits);
  copy.set(bytes);
  to.sendData(copy.subarray(0, length), false, () => {
    if (pool.length * copy.length < POOL_BYTES_MAX) pool.push(copy);
    from.credit(length);
  });
}

export function sendMessage(stream: Http2Stream, message: Uint8Array, onTaken?: () => void): void {
  stream.sendData(prefixOf(message.length), false, message.length === 0 ? onTaken : null);
  stream.sendData(message, false, onTaken);
}

export function halfClose(stream: Http2Stream): void {
  if (!stream.queue.isEnded) stream.sendData(EMPTY, true);
}

/**
 * Opens a stream to the worker whose response goes to the client.
 * @param hasAnswered whether the client has the headers of a response already
 * @returns null when the client's stream was refused instead
 */
export function relayResponse(
  client: Http2Stream,
  request: readonly Field[],
  upstream: Upstream,
  hasAnswered = false,
): Http2Stream | null {
  const worker: Http2Stream | null = upstream.open(request, {
    fields(fields) {
      const isEnd = fieldOf(fields, "grpc-status") !== undefined;
      if (hasAnswered && !isEnd) return;
      const passed = hasAnswered ? fields.filter(({ name }) => name !== ":status") : fields;
      client.sendFields(encodeFields(passed), isEnd);
    },
    data(bytes) {
      if (worker !== null) forward(bytes, worker, client);
    },
    end: () => halfClose(client),
    sent() {},
    cut(errorCode) {
      if (client.queue.isEnded) return; // the whole response is on its way
      upstream.propagateLoss();
      client.reset(errorCode);
    },
  });
  if (worker === null) client.reset(ErrorCode.refusedStream);
  return worker;
}

/** Relays both directions. @returns the handler of the client's stream */
export function relay(
  client: Http2Stream,
  request: readonly Field[],
  upstream: Upstream,
): StreamHandler | null {
  const worker = relayResponse(client, request, upstream);
  if (worker === null) return null;
  return {
    fields() {}, // a client's trailers, which gRPC does not use
    data: (bytes) => forward(bytes, client, worker),
    end: () => halfClose(worker),
    sent() {},
    cut(errorCode) {
      worker.reset(errorCode);
      client.reset();
    },
  };
}
