/**
 * Sends the requests of one small operation (s3_operations.ts).
 *
 * A change is written only to an established connection, and only while its permit lasts: for a
 * short time after the caller has confirmed it. An unused permit lapses, so that the caller knows
 * that nothing was changed. A change that is ready only later asks for a new one.
 * @module
 */
import { type Deferred, deferred } from "../../base/world/waiting.ts";
import type { SmallOutcome, SocketConnection } from "../http_connection.ts";
import type { ObjectRequest, Route } from "./s3_route.ts";

export type PermitEvents = {
  lapsed(): void;
  /** Answered by `permit` or `cancel`. Comes at most once. */
  renew(): void;
};

export class Exchange {
  requestCount = 0;
  /** The header `Date` of the latest answer to a read. */
  date = "";
  /** Whether the latest request was answered. */
  hasAnswer = false;
  hasSentChange = false;
  readonly #route: Route;
  readonly #caller: PermitEvents;
  #sendByMs = -Infinity;
  #lapse: NodeJS.Timeout | null = null;
  #renewal: Deferred | null = null;
  #isCancelled = false;
  #changing: SocketConnection | null = null;

  constructor(route: Route, caller: PermitEvents) {
    this.#route = route;
    this.#caller = caller;
  }

  /** @param sendByMs by the wall clock, which goes on while a machine is suspended */
  permit(sendByMs: number): void {
    this.#sendByMs = sendByMs;
    const leftMs = Math.max(0, sendByMs - Date.now());
    if (leftMs < Infinity) this.#lapse = setTimeout(() => this.lapse(), leftMs);
    this.#renewal?.resolve();
  }

  /** Gives up an unused permit. */
  lapse(): void {
    if (this.#takePermit()) this.#caller.lapsed();
  }

  /** Keeps the change from being sent, or cuts it off. */
  cancel(): void {
    this.#isCancelled = true;
    this.#changing?.close();
    this.#renewal?.resolve();
  }

  read(request: ObjectRequest): Promise<SmallOutcome> {
    this.requestCount++;
    return this.#route.pool.use(async (connection) => {
      const bytes = this.#route.bytesOf(request);
      const outcome = bytes && (await this.#send(connection, bytes, request.method === "HEAD"));
      if (outcome !== null && "status" in outcome) this.date = outcome.headers.get("date") ?? "";
      return outcome;
    });
  }

  /** At most one for an operation. */
  change(request: ObjectRequest): Promise<SmallOutcome> {
    return this.#route.pool.use(async (connection) => {
      this.#changing = connection;
      try {
        return this.#isCancelled ? null : await this.#changeOn(connection, request);
      } finally {
        this.#changing = null;
      }
    });
  }

  async #changeOn(connection: SocketConnection, request: ObjectRequest): Promise<SmallOutcome> {
    const failure = await connection.established(this.#route.pool.timeoutMs);
    if (failure !== null) return failure;
    if (Date.now() > this.#sendByMs && !this.#isCancelled) await this.#renew();
    const bytes = this.#route.bytesOf(request);
    if (bytes === null || !connection.isOpen || Date.now() > this.#sendByMs) return null;
    this.#takePermit();
    this.hasSentChange = true;
    this.requestCount++;
    return this.#send(connection, bytes, false);
  }

  async #send(connection: SocketConnection, bytes: Buffer, isHead: boolean) {
    const outcome = await connection.ask(bytes, isHead, this.#route.pool.timeoutMs);
    this.hasAnswer = "status" in outcome;
    return outcome;
  }

  #renew(): Promise<void> {
    this.lapse();
    this.#renewal = deferred();
    this.#caller.renew();
    return this.#renewal.promise;
  }

  /** @returns false if there was none that could lapse */
  #takePermit(): boolean {
    if (this.#lapse === null) return false;
    clearTimeout(this.#lapse);
    this.#lapse = null;
    this.#sendByMs = -Infinity;
    return true;
  }
}
