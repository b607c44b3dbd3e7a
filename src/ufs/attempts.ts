/**
 * Helpers for clients of stores: the pause before a call is tried again, and several calls at a
 * time.
 * @module
 */

import { setTimeout as delay } from "node:timers/promises";
import { backoffMs, jittered } from "../common/backoff.ts";

/**
 * Waits before the next attempt: twice as long each time, times a random factor from 0.5 to 1.5, so
 * that clients that failed together do not all return together.
 */
export function pauseAfter(attempt: number, minMs: number, maxMs = Infinity): Promise<void> {
  return delay(jittered(backoffMs(attempt + 1, { minMs, maxMs }), Math.random() * 2 ** 32));
}

/**
 * Does some work for each item, a few at a time. After an error it begins no more, and rejects when
 * all that had begun has ended: a late call would spoil what the caller does next.
 */
export async function forEachOf<T>(
  items: readonly T[],
  atOnce: number,
  work: (item: T) => Promise<void>,
): Promise<void> {
  const rest = [...items];
  const workNext = async () => {
    for (let next = rest.shift(); next !== undefined; next = rest.shift())
      try {
        await work(next);
      } catch (error) {
        rest.length = 0;
        throw error;
      }
  };
  const done = await Promise.allSettled(Array.from({ length: atOnce }, workNext));
  for (const one of done) if (one.status === "rejected") throw one.reason;
}

/** For a request that is sent before it is known to be needed: it fails only those who await it. */
export function ahead<T>(request: Promise<T>): Promise<T> {
  request.catch(() => {});
  return request;
}
