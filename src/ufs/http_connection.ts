/**
 * One HTTP/1.1 connection to a bucket, on any thread. It has two kinds of calls:
 *
 * - `run`, for ranged GETs and parts. The kernel writes the body of an answer straight into the
 *   caller's memory, where Node's client would allocate and copy each 64 KiB twice. After any other
 *   head than the expected one the connection is closed.
 * - `ask`, for small requests. It takes any answer.
 * @module
 */
import type { OnReadOpts, Socket } from "node:net";
import { TLSSocket } from "node:tls";
import { codeOf, messageOf } from "../base/common/errors.ts";
import { nodeCan, onreadOf } from "../base/world/node_internals.ts";
import { deferred } from "../base/world/waiting.ts";
import {
  type AnswerReader,
  type Expected,
  PlacedReader,
  type ResponseHead,
  type WholeAnswer,
  WholeReader,
} from "./http_answers.ts";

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
export function headerLines(headers: Readonly<Record<string, string>>): string | null {
  let lines = "";
  for (const name in headers) {
    const line = `${name}: ${headers[name]}`;
    if (UNSAFE.test(line)) return null;
    lines += `${line}\r\n`;
  }
  return lines;
}

/** See `headerLines`. */
export function requestHead(
  method: string,
  target: string,
  headers: Readonly<Record<string, string>>,
): string | null {
  const lines = UNSAFE.test(target) ? null : headerLines(headers);
  return lines === null ? null : `${method} ${target} HTTP/1.1\r\n${lines}\r\n`;
}

export class SocketConnection implements BulkConnection {
  readonly #socket: Socket;
  readonly #handshake = deferred<Failure | null>();
  #exchange: Exchange | null = null;
  #isEstablished = false;

  constructor(connect: (onread: OnReadOpts) => Socket) {
    const next = () => (nodeCan("sharedReads") && this.#exchange?.reader.buffer()) || SCRATCH;
    this.#socket = connect(onreadOf({ buffer: SCRATCH, next, onRead: this.#receive }))
      .on("error", (error) => this.#close({ code: codeOf(error), message: messageOf(error) }))
      .on("timeout", () => this.#close(SILENT))
      .on("end", () => this.#close(this.#exchange?.reader.endsWithClose ? null : HUNG_UP))
      .on("close", () => this.#close(HUNG_UP));
    this.#socket.once(this.#socket instanceof TLSSocket ? "secureConnect" : "connect", () => {
      this.#isEstablished = true;
      this.#handshake.resolve(null);
      if (this.#exchange === null) this.#rest();
    });
  }

  /** Waits for the handshakes, before which a write would be queued. @returns their failure */
  established(timeoutMs: number): Promise<Failure | null> {
    if (!this.#isEstablished) this.#socket.setTimeout(timeoutMs);
    return this.#handshake.promise;
  }

  get isOpen(): boolean {
    return !this.#socket.destroyed;
  }

  async run({ head, expected, timeoutMs }: BulkCall, bodies: Bodies): Promise<BulkAnswer> {
    const reader = new PlacedReader(expected, bodies.into);
    await this.#send(Buffer.from(head, "latin1"), bodies.pieces, reader, timeoutMs);
    return { head: reader.head, count: reader.count };
  }

  /** @param isHead whether the request is a HEAD */
  async ask(request: Buffer, isHead: boolean, timeoutMs: number): Promise<WholeAnswer | Failure> {
    const reader = new WholeReader(isHead);
    return (await this.#send(request, [], reader, timeoutMs)) ?? reader.answer();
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
    if (!this.#isEstablished) this.#handshake.resolve(failure ?? HUNG_UP);
    this.#finish(failure);
  }

  #finish(failure: Failure | null): void {
    this.#exchange?.resolve(failure);
    this.#exchange = null;
  }
}
