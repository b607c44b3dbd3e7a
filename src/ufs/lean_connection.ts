/**
 * One HTTP/1.1 connection for ranged GETs and large PUTs, on any thread. The kernel writes the body
 * of an answer straight into the caller's memory, where Node's client would allocate and copy each
 * 64 KiB twice.
 *
 * Only the plainest body is taken: with the expected head and length, and no encoding. After any
 * other head the connection is closed.
 * @module
 */
import type { OnReadOpts, Socket } from "node:net";
import { copyBytes } from "../base/kernels/copy_bytes.ts";
import { nodeCan, onreadOf } from "../base/world/node_internals.ts";
import { Payload } from "../data_plane/payload.ts";

/** Below the five seconds after which common servers close an idle connection. */
const IDLE_MS = 4000;
const HEAD_BYTES_MAX = 16 * 1024;
export const HEAD_END = "\r\n\r\n";
const STATUS_LINE = /^HTTP\/1\.1 (\d{3})(?: |$)/;
/** Takes heads, and so most small bodies. Its bytes are consumed before any other read. */
const SCRATCH = Buffer.allocUnsafeSlow(128 * 1024);

export type ResponseHead = {
  readonly status: number;
  readonly headers: ReadonlyMap<string, string>;
};

/** The answer whose body is taken: its status, and texts that its headers must contain. */
export type Expected = {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
};
export type LeanCall = {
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
export type LeanAnswer = {
  readonly head: ResponseHead | null;
  readonly count: number;
  /** Those of the pages of a whole body that a data thread has received. */
  readonly crcs?: Uint32Array;
};

export interface LeanConnection {
  readonly isOpen: boolean;
  /** One call at a time. */
  run(call: LeanCall, bodies: Bodies): Promise<LeanAnswer>;
  /** Also ends the running call. */
  close(): void;
}

type Exchange = Bodies & {
  readonly expected: Expected;
  readonly resolve: (answer: LeanAnswer) => void;
  /** The pieces that the socket has taken. */
  sentCount: number;
  /** The head's bytes so far; null once it is accepted. */
  headBytes: Buffer | null;
  head: ResponseHead | null;
  count: number;
};

export class SocketConnection implements LeanConnection {
  readonly #socket: Socket;
  #exchange: Exchange | null = null;

  constructor(connect: (onread: OnReadOpts) => Socket) {
    const next = () => {
      const exchange = this.#exchange;
      const isInPlace = exchange?.headBytes === null && nodeCan("sharedReads");
      return isInPlace ? Payload.of(exchange.into).bytes.subarray(exchange.count) : SCRATCH;
    };
    const onRead = (bytes: Buffer) => {
      if (this.#exchange === null || !this.#receive(this.#exchange, bytes)) this.close();
    };
    this.#socket = connect(onreadOf({ buffer: SCRATCH, next, onRead }));
    for (const event of ["error", "end", "close", "timeout"]) this.#socket.on(event, this.close);
  }

  get isOpen(): boolean {
    return !this.#socket.destroyed;
  }

  run({ head, expected, timeoutMs }: LeanCall, { pieces, into }: Bodies): Promise<LeanAnswer> {
    return new Promise((resolve) => {
      const headBytes = SCRATCH.subarray(0, 0);
      this.#exchange = {
        pieces,
        into,
        expected,
        resolve,
        sentCount: 0,
        headBytes,
        head: null,
        count: 0,
      };
      this.#socket.ref().setTimeout(timeoutMs).write(head, "latin1");
      this.#sendPiece(this.#exchange);
    });
  }

  readonly close = (): void => {
    this.#socket.destroy();
    this.#finish();
  };

  /** One at a time: TLS would join those that wait by a copy. */
  #sendPiece(exchange: Exchange): void {
    const piece = exchange.pieces[exchange.sentCount];
    if (piece === undefined || exchange !== this.#exchange) return;
    this.#socket.write(piece, () => {
      exchange.sentCount++;
      this.#sendPiece(exchange);
    });
  }

  /** @returns whether the connection stays open */
  #receive(exchange: Exchange, bytes: Buffer): boolean {
    const { headBytes } = exchange;
    if (!(headBytes ? receiveHead(exchange, headBytes, bytes) : receiveBody(exchange, bytes)))
      return false;
    if (exchange.headBytes !== null || exchange.count < exchange.into.length) return true;
    this.#socket.unref().setTimeout(IDLE_MS);
    this.#finish();
    const isLast = /close/i.test(exchange.head?.headers.get("connection") ?? "");
    return !isLast && exchange.sentCount === exchange.pieces.length;
  }

  #finish(): void {
    this.#exchange?.resolve({ head: this.#exchange.head, count: this.#exchange.count });
    this.#exchange = null;
  }
}

/** @returns false when the answer is not taken */
function receiveHead(exchange: Exchange, earlier: Buffer, more: Buffer): boolean {
  const bytes = earlier.length === 0 ? more : Buffer.concat([earlier, more]);
  const end = bytes.indexOf(HEAD_END);
  if (end < 0) {
    exchange.headBytes = Buffer.from(bytes);
    return bytes.length < HEAD_BYTES_MAX;
  }
  exchange.head = parseHead(bytes.toString("latin1", 0, end));
  const body = bytes.subarray(end + HEAD_END.length);
  if (!isExpected(exchange.head, exchange)) return false;
  exchange.headBytes = null;
  return receiveBody(exchange, body);
}

/** @returns false when there are more bytes than expected */
function receiveBody(exchange: Exchange, bytes: Buffer): boolean {
  const { into, count } = exchange;
  if (count + bytes.length > into.length) return false;
  const isInPlace = bytes.buffer === into.buffer && bytes.byteOffset === into.byteOffset + count;
  if (!isInPlace) copyBytes(bytes, Payload.of(into).bytes, count);
  exchange.count += bytes.length;
  return true;
}

function parseHead(text: string): ResponseHead {
  const [statusLine = "", ...lines] = text.split("\r\n");
  const headers = new Map<string, string>();
  for (const line of lines) {
    const colon = line.indexOf(":");
    const name = line.slice(0, colon).trim().toLowerCase();
    const value = line.slice(colon + 1).trim();
    headers.set(name, headers.has(name) ? `${headers.get(name)}, ${value}` : value);
  }
  return { status: Number(STATUS_LINE.exec(statusLine)?.[1] ?? 0), headers };
}

function isExpected({ status, headers }: ResponseHead, { expected, into }: Exchange): boolean {
  const isPlain =
    headers.get("content-length") === `${into.length}` && !headers.has("transfer-encoding");
  const isNamed = Object.entries(expected.headers).every(([name, text]) =>
    headers.get(name)?.includes(text),
  );
  return status === expected.status && isPlain && isNamed;
}
