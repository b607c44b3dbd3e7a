/**
 * Hands the small operations of one template (s3_template.ts) to the request thread, or runs them
 * in place where there is none. The thread is told the route once, and again when it changes.
 * @module
 */

import type { S3Client } from "@aws-sdk/client-s3";
import type { Semaphore } from "../../base/world/concurrency.ts";
import { withBackoff } from "../../base/world/dialer.ts";
import { onAbort } from "../../base/world/waiting.ts";
import type { DataThread } from "../../data_plane/data_thread.ts";
import type { StoreClock } from "../store_clock.ts";
import type { Confirm } from "../under_file_system.ts";
import {
  BUCKET_OPERATION,
  type OperationCommands,
  type OperationEvents,
  type OperationName,
  type Order,
  type ResultOf,
  startOperation,
  type ValuesOf,
} from "./s3_operations.ts";
import { DEFINE_ROUTE, defineRoute, type RouteDefinition } from "./s3_route.ts";
import type { Login } from "./s3_signer.ts";

/** As long as a proof of leadership (leadership_proof.ts). */
const PERMIT_MS = 100;

export type Asking = {
  readonly signal?: AbortSignal | undefined;
  /** Precedes the write of a change to an established connection by PERMIT_MS at most. */
  readonly confirm?: Confirm | undefined;
};

export type Observers = { readonly clock: StoreClock; readonly onRequest: () => void };

/** How the requests of a template are signed. */
export type Signing = {
  readonly region: string;
  readonly credentials: S3Client["config"]["credentials"];
  /** Each client of the SDK corrects its own clock. */
  readonly clock: Pick<S3Client["config"], "systemClockOffset">;
};

export async function loginOf({ region, credentials, clock }: Signing): Promise<Login> {
  const { accessKeyId, secretAccessKey, sessionToken } = await credentials();
  const clockOffsetMs = clock.systemClockOffset;
  return { region, accessKeyId, secretAccessKey, sessionToken, clockOffsetMs };
}

function isSameLogin(one: Login | null, other: Login | null): boolean {
  return (
    one?.accessKeyId === other?.accessKeyId &&
    one?.secretAccessKey === other?.secretAccessKey &&
    one?.sessionToken === other?.sessionToken &&
    one?.clockOffsetMs === other?.clockOffsetMs
  );
}

let lastRouteId = 0;

export class Dispatcher {
  readonly #routeId = ++lastRouteId;
  readonly #thread: DataThread | null;
  readonly #route: Omit<RouteDefinition, "login">;
  readonly #signing: Signing | null;
  readonly #observers: Observers;
  readonly #slots: Semaphore;
  /** Null also after a failure, which may have changed the dialer's backoff. */
  #defined: RouteDefinition | null = null;

  /** @param signing null for a public bucket */
  constructor(
    thread: DataThread | null,
    route: Omit<RouteDefinition, "login">,
    signing: Signing | null,
    observers: Observers,
    slots: Semaphore,
  ) {
    this.#slots = slots;
    this.#thread = thread;
    this.#route = route;
    this.#signing = signing;
    this.#observers = observers;
  }

  /** @throws the errors of `confirm` and of the credentials' provider; no change is then sent */
  run<Name extends OperationName>(
    name: Name,
    values: ValuesOf<Name>,
    asking: Asking = {},
  ): Promise<ResultOf<Name>> {
    return this.#slots.run(() => this.#send(name, values, asking), asking.signal);
  }

  async #send<Name extends OperationName>(
    name: Name,
    values: ValuesOf<Name>,
    { confirm, signal }: Asking,
  ): Promise<ResultOf<Name>> {
    const login = this.#signing && (await loginOf(this.#signing));
    let retract = confirm && (await confirm());
    if (this.#defined === null || !isSameLogin(this.#defined.login, login)) this.#define(login);
    const askedMs = Date.now();
    const sendByMs = confirm === undefined ? Infinity : askedMs + PERMIT_MS;
    return new Promise((resolve, reject) => {
      let listening: Disposable | undefined;
      const running = this.#start([this.#routeId, name, sendByMs, ...values], {
        lapsed: () => retract?.(),
        async renew() {
          try {
            retract = await confirm?.();
            running?.permit(Date.now() + PERMIT_MS);
          } catch (error) {
            reject(error);
            running?.cancel();
          }
        },
        done: (result, requestCount, hasAnswer, storeMs) => {
          listening?.[Symbol.dispose]();
          if (!hasAnswer) this.#defined = null;
          for (let count = 0; count < requestCount; count++) this.#observers.onRequest();
          this.#observers.clock.note(storeMs, askedMs);
          resolve(result as ResultOf<Name>); // by the operation of that name
        },
      });
      if (signal && running) listening = onAbort(signal, () => running.cancel());
    });
  }

  #define(login: Login | null): void {
    const { origin } = this.#route;
    const address = withBackoff(origin.address);
    this.#defined = { ...this.#route, origin: { ...origin, address }, login };
    if (this.#thread === null) defineRoute(this.#routeId, this.#defined);
    else this.#thread.post(DEFINE_ROUTE, this.#routeId, this.#defined);
  }

  #start(order: Order, events: OperationEvents): OperationCommands | null {
    if (this.#thread === null) return startOperation(order, events);
    const thread = this.#thread.open(BUCKET_OPERATION, order).listen({
      lapsed: events.lapsed,
      renew: events.renew,
      done(...outcome) {
        thread.close();
        events.done(...outcome);
      },
    });
    return {
      permit: (sendByMs) => thread.send("permit", sendByMs),
      cancel: () => thread.send("cancel"),
    };
  }
}
