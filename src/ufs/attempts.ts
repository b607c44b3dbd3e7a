/**
 * The retry policy of the clients of stores.
 * @module
 */
import { backoffMs, jittered } from "../base/common/backoff.ts";
import { withStatus } from "../base/common/errors.ts";
import { type RetryOptions, sleep } from "../base/world/waiting.ts";

function delayMsAfter(attempt: number, minMs: number, maxMs = Infinity): number {
  return jittered(backoffMs(attempt + 1, { minMs, maxMs }), Math.random() * 2 ** 32);
}

/** Retries while the store is unavailable, with exponential backoff and jitter. */
export function storeRetries(attemptsMax: number, minMs: number, maxMs?: number): RetryOptions {
  const delayMs = (attempt: number) => delayMsAfter(attempt, minMs, maxMs);
  return { attemptsMax, retryIf: withStatus("UNAVAILABLE"), delayMs };
}

/** The same backoff, for loops that must find out what became of a failed attempt. */
export function pauseAfter(attempt: number, minMs: number, maxMs?: number): Promise<void> {
  return sleep(delayMsAfter(attempt, minMs, maxMs));
}

/** For a request that is sent before it is known to be needed: it fails only those who await it. */
export function ahead<T>(request: Promise<T>): Promise<T> {
  request.catch(() => {});
  return request;
}
