/**
 * One HTTP/1.1 connection to a bucket, on any thread. It has two kinds of calls:
 *
 * - `run`, for ranged GETs and parts. The kernel writes the body of an answer straight into the
 *   caller's memory, where Node's client would allocate and copy each 64 KiB twice. After any other
 *   head than the expected one the connection is closed.
 * - `ask`, for requests that are too small to be worth Node's client. They are signed here.
 * @module
 */
import type { OnReadOpts, Socket } from "node:net";
import { codeOf, messageOf } from "../base/common/errors.ts";
import { nodeCan, onreadOf } from "../base/world/node_internals.ts";
import {
  type AnswerReader,
  type Expected,
  HEAD_END,
  PlacedReader,
  type ResponseHead,
  type WholeAnswer,
  WholeReader,
} from "./http_answers.ts";
import { type SmallRequest, signed } from "./s3/s3_signer.ts";

/** Below the five seconds after which common servers close an idle connection. */
const IDLE_MS = 4000;
const UNSAFE = /[^\t -~]/;
/** Takes heads, and so most small bodies. Its bytes are consumed before any other read. */
const SCRATCH = Buffer.allocUnsafeSlow(128 * 1024);

export type BulkCall = {
  readonly head: string;
  readonly expected: Expected;
  /** The longest silence; 0 for no limit. */
  readonly timeoutMs: number;
};
/** Both are borrowed until the call has resolved. */
export type Bodies = {
  readonly pieces: readonly Uint8Array[];
  /** As long as the expected body. */
  readonly into: Uint8Array;
};
/** After a failure it has no head, or fewer bytes than expected. */
export type BulkAnswer = {
  readonly head: ResponseHead | null;
  readonly count: number;
  /** Those of the pages of a whole body that a data thread has received. */
  readonly crcs?: Uint32Array;
};

export type SmallCall = SmallRequest &
  Pick<BulkCall, "timeoutMs"> & {
    /** By the wall clock. A call that has waited longer, as for its thread, is not sent. */
    readonly sendByMs: number;
  };
/** In the form of the errors of Node's client. */
export type Failure = { readonly code: string; readonly message: string };
/** Null: nothing was sent. */
export type SmallOutcome = WholeAnswer | Failure | null;

const HUNG_UP: Failure = { code: "ECONNRESET", message: "socket hang up" };
const SILENT: Failure = { code: "ETIMEDOUT", message: "the store has not answered in time" };
const UNREADABLE: Failure = { code: "EPROTO", message: "the answer is no valid HTTP, or too long" };
const CANCELLED: Failure = { code: "ABORT_ERR", message: "the request was cancelled" };

/** One call at a time. */
export interface BulkConnection {
  readonly isOpen: boolean;
  run(call: BulkCall, bodies: Bodies): Promise<BulkAnswer>;
  /** @param body borrowed until the call has resolved */
  ask(call: SmallCall, body: Uint8Array | null): Promise<SmallOutcome>;
  /** Also ends the running call. */
  close(): void;
}

type Exchange = {
  readonly reader: AnswerReader;
  readonly pieces: readonly Uint8Array[];
  readonly resolve: (failure: Failure | null) => void;
  /** The pieces that the socket has taken. */
  sentCount: number;
};

/** Null if a header has other characters than those of ASCII. */
export function requestHead(
  method: string,
  target: string,
  headers: Readonly<Record<string, string>>,
): string | null {
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}`);
  lines.unshift(`${method} ${target} HTTP/1.1`);
  return lines.some((line) => UNSAFE.test(line)) ? null : lines.join("\r\n") + HEAD_END;
}

export class SocketConnection implements BulkConnection {
  readonly #socket: Socket;
  #exchange: Exchange | null = null;

  constructor(connect: (onread: OnReadOpts) => Socket) {
    const next = () => (nodeCan("sharedReads") && this.#exchange?.reader.room()) || SCRATCH;
    this.#socket = connect(onreadOf({ buffer: SCRATCH, next, onRead: this.#receive }))
      .on("error", (error) => this.#close({ code: codeOf(error), message: messageOf(error) }))
      .on("timeout", () => this.#close(SILENT))
      .on("end", () => this.#close(this.#exchange?.reader.endsWithClose ? null : HUNG_UP))
      .on("close", () => this.#close(HUNG_UP));
  }

  get isOpen(): boolean {
    return !this.#socket.destroyed;
  }

  async run({ head, expected, timeoutMs }: BulkCall, bodies: Bodies): Promise<BulkAnswer> {
    const reader = new PlacedReader(expected, bodies.into);
    await this.#send(Buffer.from(head, "latin1"), bodies.pieces, reader, timeoutMs);
    return { head: reader.head, count: reader.count };
  }

  async ask(call: SmallCall, body: Uint8Array | null): Promise<SmallOutcome> {
    const { target, headers } = signed(call, body);
    const text = requestHead(call.method, target, headers);
    if (text === null || Date.now() > call.sendByMs || !this.isOpen) {
      this.#rest();
      return null;
    }
    const head = Buffer.from(text, "latin1");
    const reader = new WholeReader(call.method === "HEAD");
    const bytes = body === null ? head : Buffer.concat([head, body]);
    const failure = await this.#send(bytes, [], reader, call.timeoutMs);
    return failure ?? reader.answer();
  }

  readonly close = (): void => this.#close(CANCELLED);

  #send(first: Buffer, pieces: readonly Uint8Array[], reader: AnswerReader, timeoutMs: number) {
    return new Promise<Failure | null>((resolve) => {
      const exchange = { reader, pieces: [first, ...pieces], resolve, sentCount: 0 };
      this.#exchange = exchange;
      this.#socket.ref().setTimeout(timeoutMs);
      this.#sendPiece(exchange);
    });
  }

  /** One at a time: TLS would join those that wait by a copy. */
  #sendPiece(exchange: Exchange): void {
    const piece = exchange.pieces[exchange.sentCount];
    if (piece === undefined || exchange !== this.#exchange) return;
    this.#socket.write(piece, () => {
      exchange.sentCount++;
      this.#sendPiece(exchange);
    });
  }

  readonly #receive = (bytes: Buffer): void => {
    const exchange = this.#exchange;
    const progress = exchange?.reader.take(bytes) ?? "refused";
    if (progress === "more") return;
    if (exchange === null || progress === "refused") this.#close(UNREADABLE);
    else if (exchange.reader.isLast || exchange.sentCount < exchange.pieces.length)
      this.#close(null);
    else {
      this.#rest();
      this.#finish(null);
    }
  };

  #rest(): void {
    this.#socket.unref().setTimeout(IDLE_MS);
  }

  #close(failure: Failure | null): void {
    this.#socket.destroy();
    this.#finish(failure);
  }

  #finish(failure: Failure | null): void {
    this.#exchange?.resolve(failure);
    this.#exchange = null;
  }
}
