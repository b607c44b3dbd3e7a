/**
 * A pool of connections to one origin (http_connection.ts).
 * @module
 */

import { Semaphore } from "../base/world/concurrency.ts";
import { onAbort } from "../base/world/waiting.ts";
import type { Expected } from "./http_answers.ts";
import {
  type Bodies,
  type BulkAnswer,
  type BulkConnection,
  requestHead,
} from "./http_connection.ts";

const NO_ANSWER: BulkAnswer = { head: null, count: 0 };
const NO_BYTES = Buffer.alloc(0);

export type Outgoing = {
  readonly target: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly signal: AbortSignal | undefined;
  readonly onSend?: () => void;
  /** The body of any other answer is not received. Default: 206 for a GET, 200 for a PUT. */
  readonly expects?: Expected;
};

export class HttpPool<Connection extends BulkConnection = BulkConnection> {
  /** The longest silence during a request; 0 for no limit. */
  readonly timeoutMs: number;
  readonly #connect: () => Connection;
  readonly #slots: Semaphore;
  readonly #idle: Connection[] = [];

  constructor(connect: () => Connection, countMax: number, timeoutMs: number) {
    this.timeoutMs = timeoutMs;
    this.#connect = connect;
    this.#slots = new Semaphore(countMax);
  }

  /** @param into as long as the range. It is not written after the GET has resolved */
  get(request: Outgoing, into: Uint8Array): Promise<BulkAnswer> {
    return this.#slots.run(() => this.#send("GET", 206, request, { pieces: [], into }));
  }

  put(request: Outgoing, pieces: readonly Uint8Array[]): Promise<BulkAnswer> {
    return this.#slots.run(() => this.#send("PUT", 200, request, { pieces, into: NO_BYTES }));
  }

  /** Lends a connection, which may be a new one. */
  use<T>(call: (connection: Connection) => Promise<T>): Promise<T> {
    return this.#slots.run(() => this.#use(undefined, call));
  }

  async #send(method: string, status: number, request: Outgoing, bodies: Bodies) {
    const head = requestHead(method, request.target, request.headers);
    if (request.signal?.aborted || head === null) return NO_ANSWER;
    request.onSend?.();
    const expected = request.expects ?? { [status]: {} };
    const call = { head, expected, timeoutMs: this.timeoutMs };
    return this.#use(request.signal, (connection) => connection.run(call, bodies));
  }

  async #use<T>(signal: AbortSignal | undefined, call: (connection: Connection) => Promise<T>) {
    const connection = this.#take();
    using _ = signal && onAbort(signal, () => connection.close());
    const answer = await call(connection);
    if (connection.isOpen) this.#idle.push(connection);
    return answer;
  }

  #take(): Connection {
    let connection = this.#idle.pop();
    while (connection?.isOpen === false) connection = this.#idle.pop();
    return connection ?? this.#connect();
  }
}
