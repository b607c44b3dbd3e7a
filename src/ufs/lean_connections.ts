/**
 * A pool of lean connections to one origin (lean_connection.ts). A caller that does not get the
 * answer that it expects asks again with a full client.
 * @module
 */
import { Semaphore } from "../base/world/concurrency.ts";
import { onAbort } from "../base/world/waiting.ts";
import { type Bodies, HEAD_END, type LeanAnswer, type LeanConnection } from "./lean_connection.ts";

const UNSAFE = /[^\t -~]/;
const NO_ANSWER: LeanAnswer = { head: null, count: 0 };
const NO_BYTES = Buffer.alloc(0);

export type Outgoing = {
  readonly target: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly signal: AbortSignal | undefined;
  readonly onSend?: () => void;
  /** Texts that the headers of the answer must contain, or its body is not received. */
  readonly expects?: Readonly<Record<string, string>>;
};

export class LeanConnections {
  readonly #connect: () => LeanConnection;
  readonly #slots: Semaphore;
  readonly #timeoutMs: number;
  readonly #idle: LeanConnection[] = [];

  /** @param timeoutMs longest silence during a request; 0 for no limit */
  constructor(connect: () => LeanConnection, countMax: number, timeoutMs: number) {
    this.#connect = connect;
    this.#slots = new Semaphore(countMax);
    this.#timeoutMs = timeoutMs;
  }

  /** @param into as long as the range. It is not written after the GET has resolved */
  get(request: Outgoing, into: Uint8Array): Promise<LeanAnswer> {
    return this.#slots.run(() => this.#send("GET", 206, request, { pieces: [], into }));
  }

  put(request: Outgoing, pieces: readonly Uint8Array[]): Promise<LeanAnswer> {
    return this.#slots.run(() => this.#send("PUT", 200, request, { pieces, into: NO_BYTES }));
  }

  async #send(method: string, status: number, request: Outgoing, bodies: Bodies) {
    const lines = Object.entries(request.headers).map(([name, value]) => `${name}: ${value}`);
    lines.unshift(`${method} ${request.target} HTTP/1.1`);
    if (request.signal?.aborted || lines.some((line) => UNSAFE.test(line))) return NO_ANSWER;
    const connection = this.#take();
    using _ = onAbort(request.signal, () => connection.close());
    request.onSend?.();
    const expected = { status, headers: request.expects ?? {} };
    const call = { head: lines.join("\r\n") + HEAD_END, expected, timeoutMs: this.#timeoutMs };
    const answer = await connection.run(call, bodies);
    if (connection.isOpen) this.#idle.push(connection);
    return answer;
  }

  #take(): LeanConnection {
    let connection = this.#idle.pop();
    while (connection?.isOpen === false) connection = this.#idle.pop();
    return connection ?? this.#connect();
  }
}
