/**
 * The client's side of one gRPC call on an HTTP/2 stream: request, messages, deadline,
 * cancellation, and the outcome.
 * @module
 */

import {
  hasReason,
  RockpoolError,
  STATUS_CODES,
  type StatusName,
  statusName,
  withoutStack,
} from "../../base/common/errors.ts";
import { TIMER_MS_MAX } from "../../base/common/limits.ts";
import type { ChunkTag } from "../../base/kernels/block_kernel.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import { Payload } from "../../data_plane/payload.ts";
import { fieldOf } from "../h2/fields.ts";
import { ErrorCode } from "../h2/frame.ts";
import { encodeFields } from "../h2/hpack.ts";
import type { Field } from "../h2/static_table.ts";
import { type CallTracer, storeWaitOf, TRACE_HEADER } from "./call_trace.ts";
import type { Incoming, Outgoing } from "./chunks.ts";
import type { ClientConnection } from "./client_connection.ts";
import { REASON, reasonFromWire } from "./error_reason.ts";
import type { CallHandler, CallStream } from "./grpc_stream.ts";
import { Inbox } from "./inbox.ts";
import type { MessageSink, MessageSource } from "./message_stream.ts";
import { USER_AGENT } from "./peer_version.ts";
import { REMEDY } from "./service.ts";

export type ClientCallOptions = {
  readonly connection: Pick<ClientConnection, "open">;
  /** The request's fields, made by `requestFields`. */
  readonly fields: Buffer;
  /** "host:port" of the server, for errors. */
  readonly address: string;
  readonly messageBytesMax: number;
  /** Set if the server sends chunks. */
  readonly chunkTag?: ChunkTag | undefined;
  readonly deadlineMs?: number | undefined;
  readonly tracer?: CallTracer | undefined;
  /** A message has come, or several. */
  readonly onMessages: () => void;
  /** Called once, at the end of the call. @param failure null for OK */
  readonly onEnd: (failure: RockpoolError | null) => void;
};

/** The status of a call whose stream the server has reset (gRPC over HTTP/2, "Errors"). */
const RESET: Readonly<Record<number, StatusName>> = {
  [ErrorCode.protocolError]: "INTERNAL",
  [ErrorCode.flowControlError]: "INTERNAL",
  [ErrorCode.frameSizeError]: "INTERNAL",
  [ErrorCode.compressionError]: "INTERNAL",
  [ErrorCode.cancel]: "CANCELLED",
  [ErrorCode.enhanceYourCalm]: "RESOURCE_EXHAUSTED",
};

/** The fields that all calls of a method have in common, encoded. */
export function requestFields(fields: {
  readonly path: string;
  readonly authority: string;
  readonly isEncrypted: boolean;
  /** The login; null for calls without one. */
  readonly channelId: string | null;
}): Buffer {
  const { path, authority, isEncrypted, channelId } = fields;
  return encodeFields([
    { name: ":method", value: "POST" },
    { name: ":scheme", value: isEncrypted ? "https" : "http" },
    { name: ":path", value: path },
    { name: ":authority", value: authority },
    { name: "te", value: "trailers" },
    { name: "content-type", value: "application/grpc" },
    { name: "user-agent", value: USER_AGENT },
    ...(channelId === null ? [] : [{ name: "channel-id", value: channelId }]),
  ]);
}

/** Decodes `grpc-message`. Invalid parts stay as they are. */
export function percentDecode(text: string): string {
  if (!text.includes("%")) return text;
  const bytes = text.replace(/%([0-9A-Fa-f]{2})/g, (_, hex: string) =>
    String.fromCharCode(Number.parseInt(hex, 16)),
  );
  return Buffer.from(bytes, "latin1").toString("utf8");
}

function timeoutField(deadlineMs: number): Buffer {
  // At most eight digits are allowed.
  const ms = Math.max(1, Math.ceil(deadlineMs));
  const value = ms < 1e8 ? `${ms}m` : `${Math.min(99_999_999, Math.ceil(ms / 1000))}S`;
  return encodeFields([{ name: "grpc-timeout", value }]);
}

const TRACE_FIELD = encodeFields([TRACE_HEADER]);

function takeNote(tracer: CallTracer, message: Incoming): boolean {
  const ms = message instanceof Payload ? null : storeWaitOf(message);
  if (ms !== null) tracer.noteStoreWait(ms);
  return ms !== null;
}

export class ClientCall implements CallHandler, MessageSource, MessageSink {
  readonly #options: ClientCallOptions;
  readonly #stream: CallStream;
  readonly #inbox: Inbox;
  readonly #deadline: NodeJS.Timeout | null = null;
  readonly #endSpan: (() => void) | undefined;
  /** The last fields that came: the trailers, at the end. */
  #last: readonly Field[] = [];
  #isOver = false;
  #isHalfClosed = false;

  /** Sends the request's fields. The connection must allow a new stream. */
  constructor(options: ClientCallOptions) {
    const { connection, deadlineMs, messageBytesMax, chunkTag, tracer } = options;
    const fields = tracer ? Buffer.concat([options.fields, TRACE_FIELD]) : options.fields;
    this.#endSpan = tracer?.begin("call");
    this.#options = options;
    const stream = connection.open(this, { messageBytesMax, chunkTag });
    this.#stream = stream;
    this.#inbox = new Inbox((bytes) => stream.consumed(bytes));
    if (deadlineMs === undefined) stream.sendFields(fields, false);
    else {
      stream.sendFields(Buffer.concat([fields, timeoutField(deadlineMs)]), false);
      const late = () =>
        this.cancel(new RockpoolError("DEADLINE_EXCEEDED", `${options.address} took too long`));
      this.#deadline = setTimeout(late, Math.min(deadlineMs, TIMER_MS_MAX));
    }
  }

  // Events from the server (CallHandler).

  fields(fields: readonly Field[]): void {
    this.#last = fields;
  }

  message(message: Incoming): void {
    const { tracer, onMessages } = this.#options;
    if (tracer !== undefined && takeNote(tracer, message)) this.#inbox.drop(message);
    else {
      this.#inbox.add(message);
      onMessages();
    }
  }

  /** The messages before a damaged one are still read. */
  malformed(error: RockpoolError): void {
    if (hasReason(error, "CHECKSUM_MISMATCH")) dataPlane().noteMismatch(this.#options.address);
    this.#stream.reset();
    this.#finish(error);
  }

  end(isWhole: boolean): void {
    this.#finish(this.#failure(isWhole));
    // The server does not read the rest of the request. Its own reset mostly follows at once.
    if (!this.#isHalfClosed) queueMicrotask(() => this.#stream.reset());
  }

  #failure(isWhole: boolean): RockpoolError | null {
    const { address } = this.#options;
    const status = fieldOf(this.#last, "grpc-status");
    if (status === undefined) {
      const http = fieldOf(this.#last, ":status") ?? "200";
      return new RockpoolError(
        "UNAVAILABLE",
        http === "200"
          ? `${address} ended the call without a status`
          : `${address} answered with HTTP status ${http}: it serves no gRPC there`,
      );
    }
    if (Number(status) !== STATUS_CODES.OK) {
      const details = percentDecode(fieldOf(this.#last, "grpc-message") ?? "");
      const remedy = percentDecode(fieldOf(this.#last, REMEDY) ?? "");
      const name = statusName(Number(status));
      const reason = reasonFromWire(fieldOf(this.#last, REASON));
      return withoutStack(() => new RockpoolError(name, details, remedy, { reason }));
    }
    if (isWhole) return null;
    return new RockpoolError("INTERNAL", `${address} cut off a message`);
  }

  cut(errorCode: number, isLost: boolean): void {
    if (this.#isOver) return;
    const { address } = this.#options;
    const status = isLost ? "UNAVAILABLE" : (RESET[errorCode] ?? "UNAVAILABLE");
    this.#finish(
      new RockpoolError(
        status,
        isLost
          ? `The connection to ${address} was lost`
          : `${address} has reset the call with HTTP/2 error ${errorCode}`,
      ),
    );
  }

  #finish(failure: RockpoolError | null): void {
    if (this.#isOver) return;
    this.#isOver = true;
    if (this.#deadline !== null) clearTimeout(this.#deadline);
    this.#endSpan?.();
    this.#options.onEnd(failure);
  }

  // Methods for the caller.

  /** The next message that has come; null when none waits. */
  read(): Incoming | null {
    return this.#inbox.read();
  }

  /** Whether it has ended, so that `cancel` does nothing. */
  get isOver(): boolean {
    return this.#isOver;
  }

  get writable(): boolean {
    return !this.#isOver && !this.#isHalfClosed && this.#stream.isOpen;
  }

  /** Encoded bytes must not be changed before `onTaken`. */
  write(message: Outgoing, onTaken: () => void = () => {}): void {
    this.#stream.send(message, onTaken);
  }

  /** Half-closes the call: no more messages follow. */
  finishRequest(): void {
    if (!this.writable) return;
    this.#isHalfClosed = true;
    this.#stream.halfClose();
  }

  /** Resets the stream at once, so that the server never takes the request for complete. */
  cancel(failure: RockpoolError): void {
    if (this.#isOver) return;
    this.#stream.reset();
    this.#inbox.close();
    this.#finish(failure);
  }

  /** Drops the messages that nobody will read. */
  discard(): void {
    this.#inbox.close();
  }
}
