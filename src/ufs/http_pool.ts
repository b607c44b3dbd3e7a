/**
 * A pool of direct connections to one origin (http_connection.ts).
 * @module
 */
import { Semaphore } from "../base/world/concurrency.ts";
import { onAbort } from "../base/world/waiting.ts";
import {
  type Bodies,
  type BulkAnswer,
  type BulkConnection,
  requestHead,
  type SmallOutcome,
} from "./http_connection.ts";
import type { SmallRequest } from "./s3/s3_signer.ts";
import type { Confirm } from "./under_file_system.ts";

const NO_ANSWER: BulkAnswer = { head: null, count: 0 };
const NO_BYTES = Buffer.alloc(0);
/** As long as a proof of leadership (leadership_proof.ts). */
const CONFIRMED_MS = 100;

export type Outgoing = {
  readonly target: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly signal: AbortSignal | undefined;
  readonly onSend?: () => void;
  /** Texts that the headers of the answer must contain, or its body is not received. */
  readonly expects?: Readonly<Record<string, string>>;
};

export type Asking = {
  readonly body?: Uint8Array;
  readonly signal?: AbortSignal | undefined;
  /** Precedes the write to a socket, which may still be connecting, by CONFIRMED_MS at most. */
  readonly confirm?: Confirm | undefined;
};

export class HttpPool {
  readonly #connect: () => BulkConnection;
  readonly #slots: Semaphore;
  readonly #timeoutMs: number;
  readonly #idle: BulkConnection[] = [];

  /** @param timeoutMs longest silence during a request; 0 for no limit */
  constructor(connect: () => BulkConnection, countMax: number, timeoutMs: number) {
    this.#connect = connect;
    this.#slots = new Semaphore(countMax);
    this.#timeoutMs = timeoutMs;
  }

  /** @param into as long as the range. It is not written after the GET has resolved */
  get(request: Outgoing, into: Uint8Array): Promise<BulkAnswer> {
    return this.#slots.run(() => this.#send("GET", 206, request, { pieces: [], into }));
  }

  put(request: Outgoing, pieces: readonly Uint8Array[]): Promise<BulkAnswer> {
    return this.#slots.run(() => this.#send("PUT", 200, request, { pieces, into: NO_BYTES }));
  }

  ask(request: SmallRequest, { body, signal, confirm }: Asking = {}): Promise<SmallOutcome> {
    return this.#slots.run(async () => {
      if (confirm !== undefined) await confirm();
      if (signal?.aborted) return null;
      const sendByMs = confirm === undefined ? Infinity : Date.now() + CONFIRMED_MS;
      const call = { timeoutMs: this.#timeoutMs, sendByMs, ...request };
      return this.#use(signal, (connection) => connection.ask(call, body ?? null));
    });
  }

  async #send(method: string, status: number, request: Outgoing, bodies: Bodies) {
    const head = requestHead(method, request.target, request.headers);
    if (request.signal?.aborted || head === null) return NO_ANSWER;
    request.onSend?.();
    const expected = { status, headers: request.expects ?? {} };
    const call = { head, expected, timeoutMs: this.#timeoutMs };
    return this.#use(request.signal, (connection) => connection.run(call, bodies));
  }

  async #use<T>(signal: AbortSignal | undefined, call: (connection: BulkConnection) => Promise<T>) {
    const connection = this.#take();
    using _ = signal && onAbort(signal, () => connection.close());
    const answer = await call(connection);
    if (connection.isOpen) this.#idle.push(connection);
    return answer;
  }

  #take(): BulkConnection {
    let connection = this.#idle.pop();
    while (connection?.isOpen === false) connection = this.#idle.pop();
    return connection ?? this.#connect();
  }
}
