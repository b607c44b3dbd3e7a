/**
 * Calls between the main thread and one data thread. An endpoint is a pair of objects, one on each
 * side, whose methods the other side calls without an answer. Calls arrive in order, and those of
 * one turn of the event loop travel together.
 *
 * Arguments are plain data, bytes, errors, endpoints, and payloads. A payload travels by reference,
 * and its receiver borrows it until the method returns. Its checksums travel only to the main
 * thread, which frames and stores them. An ArrayBuffer moves: its sender may not use it again.
 * @module
 */
import type { Transferable } from "node:worker_threads";
import { type ErrorReason, RockpoolError, type StatusName } from "../base/common/errors.ts";
import { copyOf } from "../base/kernels/copy_bytes.ts";
import type { BufferPool, PayloadTicket } from "./buffer_pool.ts";
import { Payload, releaseAll } from "./payload.ts";

/** Short bytes are cloned faster as a string. */
const TEXT_BYTES_MAX = 2048;

type Port = {
  postMessage(calls: Call[], transfer: Transferable[]): void;
  on(event: "message", listener: (calls: Call[]) => void): unknown;
};
type Call = [endpoint: number, method: string, ...values: unknown[]];
type Methods = Readonly<Record<string, (...values: unknown[]) => void>>;
type ArgumentsOf<Method> = Method extends (...values: infer Values) => void ? Values : never;

/** Every array is wrapped, so that the first element tells what a value is. */
type Encoded =
  | readonly ["payload", ...PayloadTicket]
  | readonly ["text", string]
  | readonly ["bytes", Uint8Array]
  | readonly ["endpoint", number]
  | readonly ["error", StatusName, string, string, ErrorReason | null]
  | readonly ["list", readonly unknown[]];

/** One side of a pair. `Theirs` has the methods of the other side. */
export class Endpoint<Theirs, Ours> {
  readonly id: number;
  readonly link: Link;

  constructor(link: Link, id: number) {
    this.link = link;
    this.id = id;
  }

  /** As an argument: the endpoint that the receiver gets. */
  get opposite(): Endpoint<Ours, Theirs> {
    return this as unknown as Endpoint<Ours, Theirs>; // only its id travels
  }

  listen(methods: Ours): this {
    this.link.handlers.set(this.id, methods as Methods);
    return this;
  }

  send<Name extends keyof Theirs & string>(name: Name, ...values: ArgumentsOf<Theirs[Name]>): void {
    this.link.send([this.id, name, ...values]);
  }

  /** Further calls to this side are dropped. */
  close(): void {
    this.link.handlers.delete(this.id);
  }
}

export class Link {
  readonly handlers = new Map<number, Methods>();
  readonly #port: Port;
  readonly #pool: BufferPool;
  #calls: Call[] = [];
  readonly #moved: ArrayBuffer[] = [];
  #isFlushDue = false;
  /** The main thread counts up, and the data thread down. */
  #lastId = 0;
  readonly #side: "main" | "thread";

  constructor(port: Port, pool: BufferPool, side: "main" | "thread") {
    this.#port = port;
    this.#pool = pool;
    this.#side = side;
    port.on("message", (calls) => {
      // A data thread answers at once: its tasks are synchronous, so no further answer follows.
      const answersNow = side === "thread" && !this.#isFlushDue;
      this.#isFlushDue ||= answersNow;
      for (const call of calls) this.#receive(call);
      if (answersNow) this.#flush();
    });
  }

  /** The endpoint that both sides have from the start. */
  root<Theirs, Ours>(): Endpoint<Theirs, Ours> {
    return new Endpoint(this, 0);
  }

  endpoint<Theirs, Ours>(): Endpoint<Theirs, Ours> {
    this.#lastId += this.#side === "main" ? 1 : -1;
    return new Endpoint(this, this.#lastId);
  }

  /** The calls that will leave at the end of this turn. */
  get queuedCount(): number {
    return this.#calls.length;
  }

  send(call: Call): void {
    for (let at = 2; at < call.length; at++) call[at] = this.#encode(call[at]);
    this.#calls.push(call);
    if (!this.#isFlushDue) setImmediate(this.#flush);
    this.#isFlushDue = true;
  }

  readonly #flush = (): void => {
    const calls = this.#calls;
    this.#calls = [];
    this.#isFlushDue = false;
    if (calls.length > 0) this.#port.postMessage(calls, this.#moved.splice(0));
  };

  #receive([id, method, ...encoded]: Call): void {
    const borrowed: Payload[] = [];
    const values = encoded.map((value) => this.#decode(value, borrowed));
    this.handlers.get(id)?.[method]?.(...values);
    releaseAll(borrowed);
  }

  #encode(value: unknown): unknown {
    if (typeof value !== "object") return value;
    if (value instanceof Payload)
      return ["payload", ...this.#pool.ticketOf(value, this.#side === "thread")];
    if (value instanceof Uint8Array) return encodeBytes(Payload.of(value).bytes);
    if (value instanceof ArrayBuffer) this.#moved.push(value);
    if (value instanceof Endpoint) return ["endpoint", value.id];
    if (value instanceof RockpoolError)
      return ["error", value.status, value.message, value.remedy, value.reason];
    return Array.isArray(value) ? ["list", value.map((each) => this.#encode(each))] : value;
  }

  #decode(value: unknown, borrowed: Payload[]): unknown {
    if (!Array.isArray(value)) return value;
    const encoded = value as unknown as Encoded; // by the other side
    switch (encoded[0]) {
      case "payload":
        borrowed.push(this.#pool.redeem([encoded[1], encoded[2], encoded[3]]));
        return borrowed.at(-1);
      case "text":
        return Buffer.from(encoded[1], "latin1");
      case "bytes":
        return Payload.of(encoded[1]).bytes;
      case "endpoint":
        return new Endpoint(this, encoded[1]);
      case "error":
        return new RockpoolError(encoded[1], encoded[2], encoded[3], { reason: encoded[4] });
      case "list":
        return encoded[1].map((each) => this.#decode(each, borrowed));
    }
  }
}

/** A view would be cloned with all its memory, and only when the turn ends. */
function encodeBytes(bytes: Buffer): Encoded {
  return bytes.length <= TEXT_BYTES_MAX
    ? ["text", bytes.toString("latin1")]
    : ["bytes", copyOf(bytes)];
}
