/**
 * The server's side of one gRPC call on an HTTP/2 stream: headers, messages, trailers, deadline and
 * cancellation.
 * @module
 */

import { RockpoolError, STATUS_CODES } from "../../base/common/errors.ts";
import { TIMER_MS_MAX } from "../../base/common/limits.ts";
import { fieldOf } from "../h2/fields.ts";
import { encodeFields } from "../h2/hpack.ts";
import type { Origin, Remote } from "../h2/socket.ts";
import type { Field } from "../h2/static_table.ts";
import type { Status, TransportCall } from "./call_runner.ts";
import { encodeStoreWait, TRACE_HEADER } from "./call_trace.ts";
import type { Incoming, Outgoing } from "./chunks.ts";
import { NO_REASON, REASON } from "./error_reason.ts";
import type { CallHandler, CallStream } from "./grpc_stream.ts";
import { Inbox } from "./inbox.ts";
import type { Decoder, Encoder } from "./message_stream.ts";
import {
  cancelledBy,
  isAbort,
  MessagePull,
  MessagePush,
  type MessageSink,
} from "./message_stream.ts";
import { type Presence, REMEDY } from "./service.ts";

const HEADERS = [
  { name: ":status", value: "200" },
  { name: "content-type", value: "application/grpc" },
];
const HEADERS_BLOCK = encodeFields(HEADERS);
const OK_BLOCK = encodeFields([{ name: "grpc-status", value: "0" }]);
const EMPTY_OK_BLOCK = Buffer.concat([HEADERS_BLOCK, OK_BLOCK]);
const UNIT_MS: Readonly<Record<string, number>> = {
  H: 3_600_000,
  M: 60_000,
  S: 1000,
  m: 1,
  u: 0.001,
  n: 0.000_001,
};

/** Parses `grpc-timeout`. @returns null when it is invalid */
export function parseTimeout(text: string): number | null {
  const [, count, unit = ""] = /^(\d{1,8})([HMSmun])$/.exec(text) ?? [];
  const unitMs = UNIT_MS[unit];
  return count === undefined || unitMs === undefined ? null : Number(count) * unitMs;
}

/**
 * Encodes a text for `grpc-message`: UTF-8, with "%XX" for "%" and for everything except printable
 * ASCII.
 */
export function percentEncode(text: string): string {
  if (/^[ -$&-~]*$/.test(text)) return text;
  let encoded = "";
  for (const byte of Buffer.from(text, "utf8"))
    encoded +=
      byte >= 0x20 && byte <= 0x7e && byte !== 0x25
        ? String.fromCharCode(byte)
        : `%${byte.toString(16).toUpperCase().padStart(2, "0")}`;
  return encoded;
}

export type H2CallOptions = {
  readonly origin: Origin;
  readonly request: Decoder<unknown>;
  readonly response: Encoder<unknown>;
};

export class H2Call implements CallHandler, TransportCall, MessageSink {
  readonly requests: MessagePull<unknown>;
  readonly out: MessagePush<unknown>;
  readonly channelId: string | undefined;
  readonly userAgent: string | undefined;
  readonly remote: Remote;
  readonly #stream: CallStream;
  readonly #origin: Origin;
  readonly #inbox: Inbox;
  readonly #fields: readonly Field[];
  #tell: (() => void) | null = null;
  #hasAnswered = false;
  #isLate = false;
  #deadline: NodeJS.Timeout | null = null;

  constructor(
    open: (handler: CallHandler) => CallStream,
    fields: readonly Field[],
    options: H2CallOptions,
  ) {
    const stream = open(this);
    this.#stream = stream;
    this.#fields = fields;
    this.#origin = options.origin;
    this.remote = options.origin;
    this.channelId = fieldOf(fields, "channel-id");
    this.userAgent = fieldOf(fields, "user-agent");
    this.#inbox = new Inbox((bytes) => stream.consumed(bytes));
    this.requests = new MessagePull(this.#inbox, options.request);
    this.out = new MessagePush(this, options.response);
    const timeout = fieldOf(fields, "grpc-timeout");
    if (timeout !== undefined) this.#limit(parseTimeout(timeout));
  }

  #limit(timeoutMs: number | null): void {
    if (timeoutMs === null)
      this.requests.cut(new RockpoolError("INVALID_ARGUMENT", "The grpc-timeout is malformed"));
    else if (timeoutMs <= TIMER_MS_MAX)
      this.#deadline = setTimeout(() => {
        this.#isLate = true;
        this.#cancel();
      }, timeoutMs);
  }

  presence(): Presence {
    return this.#origin.presence();
  }

  async isAwaited(): Promise<boolean> {
    await this.#origin.roundTrips.make();
    return this.#stream.isOpen;
  }

  async delivered(): Promise<void> {
    await this.out.emptied(); // a PING overtakes queued data
    await this.#origin.roundTrips.make();
  }

  noteStoreWait(ms: number): void {
    if (this.writable && fieldOf(this.#fields, TRACE_HEADER.name) === TRACE_HEADER.value)
      this.write(encodeStoreWait(ms), () => {});
  }

  onCancelled(tell: () => void): void {
    this.#tell = tell;
  }

  fields(): void {} // a client's trailers, which gRPC does not use

  message(message: Incoming): void {
    if (isAbort(message)) this.#cancel();
    this.#inbox.add(message);
    this.requests.ready();
  }

  malformed(error: RockpoolError): void {
    this.requests.finish(error);
  }

  end(isWhole: boolean): void {
    this.requests.finish(
      isWhole ? null : new RockpoolError("INVALID_ARGUMENT", "A message is cut off"),
    );
  }

  cut(): void {
    this.#cancel();
  }

  #cancel(): void {
    const failure = cancelledBy(this.remote.peer);
    this.#tell?.();
    this.requests.cut(failure);
    this.out.fail(failure);
  }

  get writable(): boolean {
    return this.#stream.isOpen;
  }

  /** Sends a response, for `out`. */
  write(message: Outgoing, onTaken: () => void): void {
    if (!this.#hasAnswered) {
      this.#hasAnswered = true;
      this.#stream.sendFields(HEADERS_BLOCK, false);
    }
    this.#stream.send(message, onTaken);
  }

  /** Ends the call after its handler, even if it is cancelled. @param status null for OK */
  finish(status: Status | null): void {
    this.#inbox.close();
    if (this.#deadline !== null) clearTimeout(this.#deadline);
    const told: Status | null = this.#isLate
      ? { code: STATUS_CODES.DEADLINE_EXCEEDED, details: "The deadline is over" }
      : status;
    if (told === null) {
      this.#stream.sendFields(this.#hasAnswered ? OK_BLOCK : EMPTY_OK_BLOCK, true);
      return;
    }
    const { code, details, remedy } = told;
    const trailers = [
      { name: "grpc-status", value: `${code}` },
      ...(details === "" ? [] : [{ name: "grpc-message", value: percentEncode(details) }]),
      ...(remedy === undefined ? [] : [{ name: REMEDY, value: percentEncode(remedy) }]),
      ...(code === STATUS_CODES.OK ? [] : [{ name: REASON, value: told.reason ?? NO_REASON }]),
    ];
    // If nothing was sent before, the trailers are sent together with the headers.
    const block = this.#hasAnswered ? trailers : [...HEADERS, ...trailers];
    this.#stream.sendFields(encodeFields(block), true);
  }
}
