/**
 * Limits how many calls a second each user may make, so that one of them cannot starve the others.
 *
 * Calls above the limit wait, in the order in which they came. A user may save up
 * the calls of one second. When a call would have to wait too long, it is refused, so that those
 * that wait stay few.
 * @module
 */

import { RockpoolError } from "../../base/common/errors.ts";
import type { World } from "../../base/world/ports.ts";
import { sleep } from "../../base/world/waiting.ts";
import type {
  CallContext,
  Method,
  ServerStreamHandler,
  ServiceTable,
  UnaryHandler,
} from "../../network/rpc/service.ts";

const SAVED_MS = 1000;
const WAIT_MS_MAX = 10_000;
/** Users whose calls are counted, before those without recent calls are forgotten. */
const USERS_MAX = 1000;

export type RateLimiterOptions = {
  /** Calls a second of each user; 0: no limit. */
  readonly perSecond: () => number;
  readonly world: Pick<World, "clock" | "timers">;
};

export class RateLimiter {
  readonly #options: RateLimiterOptions;
  /** When each user has used up the calls so far, at the allowed rate. */
  readonly #paidMs = new Map<string, number>();
  /** Calls that had to wait or were refused. */
  heldCount = 0;

  constructor(options: RateLimiterOptions) {
    this.#options = options;
  }

  /**
   * @param call its signal ends the wait. It is read only for calls that wait, since to make one
   * takes a tenth of a small call.
   * @returns null when the call may begin at once
   * @throws RockpoolError RESOURCE_EXHAUSTED when too many calls of the user wait
   */
  take(user: string, call: Pick<CallContext, "signal">): Promise<void> | null {
    const perSecond = this.#options.perSecond();
    if (perSecond <= 0) return null;
    const { clock, timers } = this.#options.world;
    const nowMs = clock.monotonicMs();
    const paidMs = Math.max(this.#paidMs.get(user) ?? 0, nowMs);
    const waitMs = paidMs + 1000 / perSecond - nowMs - Math.max(SAVED_MS, 1000 / perSecond);
    if (waitMs > 0) this.heldCount += 1;
    if (waitMs > WAIT_MS_MAX)
      throw new RockpoolError(
        "RESOURCE_EXHAUSTED",
        `User ${user} makes more than ${perSecond} calls a second`,
        "Make fewer calls at once, or let an administrator raise rockpool.master.user.calls.per.second",
      );
    this.#paidMs.set(user, paidMs + 1000 / perSecond);
    if (this.#paidMs.size > USERS_MAX) this.#forgetIdle(nowMs);
    return waitMs > 0 ? sleep(waitMs, { timers, signal: call.signal }) : null;
  }

  #forgetIdle(nowMs: number): void {
    for (const [user, paidMs] of this.#paidMs) if (paidMs <= nowMs) this.#paidMs.delete(user);
  }
}

function limitedMethod(method: Method, limiter: RateLimiter): Method {
  const delayOf = (context: CallContext) => limiter.take(context.caller?.user ?? "", context);
  // Service tables have no message types; the wrapper passes messages through unchanged.
  if (method.kind === "unary") {
    const inner = method.handle as unknown as UnaryHandler<unknown, unknown>;
    const handle: UnaryHandler<unknown, unknown> = (request, context) => {
      const delay = delayOf(context);
      return delay === null ? inner(request, context) : delay.then(() => inner(request, context));
    };
    return { ...method, handle: handle as unknown as typeof method.handle };
  }
  if (method.kind === "bidi") return method;
  const inner = method.handle as unknown as ServerStreamHandler<unknown, unknown>;
  const handle: ServerStreamHandler<unknown, unknown> = async (request, out, context) => {
    await delayOf(context);
    await inner(request, out, context);
  };
  return { ...method, handle: handle as unknown as typeof method.handle };
}

/** The same table, with the limit for each user. */
export function rateLimited(table: ServiceTable, limiter: RateLimiter): ServiceTable {
  return { ...table, methods: table.methods.map((method) => limitedMethod(method, limiter)) };
}
