/**
 * Retries of throttled requests. S3 answers 503 SlowDown until it has scaled a prefix. That takes
 * seconds, so these retries are bounded by time instead of by a number of attempts.
 * @module
 */

import type { S3Client } from "@aws-sdk/client-s3";
import { retry } from "../../base/world/waiting.ts";
import { storeRetries } from "../attempts.ts";
import { isThrottling } from "./s3_errors.ts";

/** Well below the 30 s after which Alluxio's clients give up a write that makes no progress. */
const THROTTLED_MAX_MS = 12_000;
const PAUSE_MIN_MS = 100;
const PAUSE_MAX_MS = 1000;

/** A throttled request was not carried out, so any request may be repeated. */
export function despiteThrottling<T>(send: () => Promise<T>, onThrottled?: () => void): Promise<T> {
  const deadlineMs = performance.now() + THROTTLED_MAX_MS;
  const retryIf = (error: unknown) => {
    const isRetried = isThrottling(error) && performance.now() <= deadlineMs;
    if (isRetried) onThrottled?.();
    return isRetried;
  };
  return retry({ ...storeRetries(Infinity, PAUSE_MIN_MS, PAUSE_MAX_MS), retryIf }, () => send());
}

/** Reads of objects are left out: their callers react by lowering their concurrency. */
export function retryWhileThrottled(client: S3Client): void {
  client.middlewareStack.add(
    (next, { commandName = "" }) =>
      (args) =>
        commandName.startsWith("GetObject") ? next(args) : despiteThrottling(() => next(args)),
    { step: "initialize", name: "throttlingRetrier" },
  );
}
