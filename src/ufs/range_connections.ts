/**
 * HTTP/1.1 connections for ranged GETs, whose bodies the kernel writes straight into the caller's
 * memory. Node's client allocates and copies each 64 KiB twice, which bounds cold reads by CPU.
 *
 * Only the plainest answer is taken: 206, with the expected length and no encoding. After any other
 * the connection is closed, and the caller asks again with a full client.
 * @module
 */

import type { OnReadOpts, Socket } from "node:net";
import { copyBytes } from "../base/kernels/copy_bytes.ts";
import { Semaphore } from "../base/world/concurrency.ts";
import { Payload } from "../data_plane/payload.ts";

/** Below the five seconds after which common servers close an idle connection. */
const IDLE_MS = 4000;
const HEAD_BYTES_MAX = 16 * 1024;
const HEAD_END = "\r\n\r\n";
const STATUS_LINE = /^HTTP\/1\.1 (\d{3})(?: |$)/;
const UNSAFE = /[^\t -~]/;
/** Takes heads, and so most small bodies. Its bytes are consumed before any other read. */
const SCRATCH = Buffer.allocUnsafeSlow(128 * 1024);

export type ResponseHead = {
  readonly status: number;
  readonly headers: ReadonlyMap<string, string>;
};

export type RangeGet = {
  readonly target: string;
  readonly headers: Readonly<Record<string, string>>;
  /** As long as the range. It is not written after the GET has resolved. */
  readonly into: Uint8Array;
  readonly signal: AbortSignal | undefined;
  /** Sees each head. @returns whether its body is wanted */
  readonly accepts: (head: ResponseHead) => boolean;
  readonly onSend?: () => void;
};

type Connect = (onread: OnReadOpts) => Socket;

export class RangeConnections {
  readonly #connect: Connect;
  readonly #turns: Semaphore;
  readonly #timeoutMs: number;
  readonly #idle: Connection[] = [];

  /** @param timeoutMs longest silence during a GET; 0 for no limit */
  constructor(connect: Connect, countMax: number, timeoutMs: number) {
    this.#connect = connect;
    this.#turns = new Semaphore(countMax);
    this.#timeoutMs = timeoutMs;
  }

  /** @returns the bytes received, fewer than asked after any failure */
  async get(get: RangeGet): Promise<number> {
    const lines = Object.entries(get.headers).map(([name, value]) => `${name}: ${value}`);
    lines.unshift(`GET ${get.target} HTTP/1.1`);
    if (lines.some((line) => UNSAFE.test(line))) return 0;
    return this.#turns.run(() => this.#send(lines.join("\r\n") + HEAD_END, get));
  }

  async #send(request: string, get: RangeGet): Promise<number> {
    if (get.signal?.aborted) return 0;
    let connection = this.#idle.pop();
    while (connection?.isOpen === false) connection = this.#idle.pop();
    connection ??= new Connection(this.#connect);
    get.onSend?.();
    const count = await connection.run(request, get, this.#timeoutMs);
    if (connection.isOpen) this.#idle.push(connection);
    return count;
  }
}

type Exchange = {
  readonly get: RangeGet;
  readonly resolve: (count: number) => void;
  /** The head's bytes so far; null once it is accepted. */
  head: Buffer | null;
  count: number;
  isLast: boolean;
};

class Connection {
  readonly #socket: Socket;
  #exchange: Exchange | null = null;

  constructor(connect: Connect) {
    this.#socket = connect({
      buffer: () => {
        const exchange = this.#exchange;
        return exchange?.head === null ? exchange.get.into.subarray(exchange.count) : SCRATCH;
      },
      callback: (count) => {
        if (this.#exchange === null || !this.#receive(this.#exchange, count)) this.#close();
        return true;
      },
    });
    for (const event of ["error", "end", "close", "timeout"]) this.#socket.on(event, this.#close);
  }

  get isOpen(): boolean {
    return !this.#socket.destroyed;
  }

  run(request: string, get: RangeGet, timeoutMs: number): Promise<number> {
    return new Promise((resolve) => {
      this.#exchange = { get, resolve, head: SCRATCH.subarray(0, 0), count: 0, isLast: false };
      get.signal?.addEventListener("abort", this.#close);
      this.#socket.ref().setTimeout(timeoutMs).write(request, "latin1");
    });
  }

  /** @returns whether the connection stays open */
  #receive(exchange: Exchange, count: number): boolean {
    if (exchange.head === null) exchange.count += count;
    else if (!receiveHead(exchange, exchange.head, SCRATCH.subarray(0, count))) return false;
    if (exchange.count < exchange.get.into.length) return true;
    this.#socket.unref().setTimeout(IDLE_MS);
    this.#finish();
    return !exchange.isLast;
  }

  #finish(): void {
    this.#exchange?.get.signal?.removeEventListener("abort", this.#close);
    this.#exchange?.resolve(this.#exchange.count);
    this.#exchange = null;
  }

  readonly #close = (): void => {
    this.#socket.destroy();
    this.#finish();
  };
}

/** @returns false when the answer is not taken */
function receiveHead(exchange: Exchange, earlier: Buffer, more: Buffer): boolean {
  const bytes = earlier.length === 0 ? more : Buffer.concat([earlier, more]);
  const end = bytes.indexOf(HEAD_END);
  if (end < 0) {
    exchange.head = Buffer.from(bytes);
    return bytes.length < HEAD_BYTES_MAX;
  }
  const { into, accepts } = exchange.get;
  const head = parseHead(bytes.toString("latin1", 0, end));
  const body = bytes.subarray(end + HEAD_END.length);
  if (!accepts(head) || !isPlainRange(head, into.length) || body.length > into.length) return false;
  copyBytes(body, Payload.of(into).bytes);
  exchange.head = null;
  exchange.count = body.length;
  exchange.isLast = /close/i.test(head.headers.get("connection") ?? "");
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

function isPlainRange({ status, headers }: ResponseHead, lengthBytes: number): boolean {
  const hasLength = headers.get("content-length") === `${lengthBytes}`;
  return status === 206 && hasLength && !headers.has("transfer-encoding");
}
