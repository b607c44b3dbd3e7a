/**
 * Makes an object in S3 without replacing another one, and finds out who made it when an answer is
 * lost.
 *
 * The SDK must not repeat a call that creates an object: the second call would find the first one's
 * object, and report that it exists. Instead the caller stores a random word in the object's
 * metadata. When an answer is lost, the object is read: if it has our word, our call has made it;
 * if it has another word, somebody else has. If there is no object, the call is repeated with the
 * same word.
 * @module
 */

import { randomBytes } from "node:crypto";
import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import { pauseAfter } from "../attempts.ts";
import type { ObjectBucket } from "./s3_client.ts";
import { isThrottling, S3Error } from "./s3_errors.ts";
import { requireVersion } from "./s3_repeats.ts";
import type { Replaces } from "./s3_types.ts";

/** Even a bucket without retries needs some attempts to settle a lost answer. */
const ATTEMPTS_MIN = 4;
const PAUSE_MIN_MS = 30;
const PAUSE_MAX_MS = 1000;
/**
 * No new attempt begins after this time, because a leader may be waiting. The caller then decides
 * what to do.
 */
const SETTLE_MAX_MS = 12_000;

export type Made = "created" | "exists";

/**
 * Calls `make` until it is known whether the object was made.
 * @param make gets the random word to store
 */
export async function makeOnce(
  bucket: ObjectBucket,
  key: string,
  make: (maker: string) => Promise<unknown>,
  maker = newMaker(),
): Promise<Made> {
  const deadlineMs = performance.now() + SETTLE_MAX_MS;
  let attemptsLeft = Math.max(ATTEMPTS_MIN, bucket.attemptsMax ?? 0);
  let unknown: RockpoolError | null = null;
  for (let attempt = 1; ; attempt++) {
    try {
      if (unknown !== null) {
        const there = await bucket.head(key);
        if (there !== null) return whose(`${bucket.uri}/${key}`, there.maker, maker);
      }
      await make(maker);
      return "created";
    } catch (error) {
      if (!isRockpoolError(error)) throw error;
      const exists = error instanceof S3Error && error.http === 412;
      if (exists && unknown === null) return "exists";
      if (!exists && error.status === "UNAVAILABLE") unknown ??= error;
      const isPassing = exists || error.status === "UNAVAILABLE" || error.status === "ABORTED";
      if (!isThrottling(error)) attemptsLeft -= 1;
      const isLast = attemptsLeft === 0 || performance.now() > deadlineMs;
      if (isPassing && !isLast) await pauseAfter(attempt, PAUSE_MIN_MS, PAUSE_MAX_MS);
      else throw unknown ?? error;
    }
  }
}

/** Sends a write that must replace nothing. Checks first if the store refuses that. */
export async function ifAbsent<T>(
  bucket: ObjectBucket,
  key: string,
  send: (replaces: Replaces) => Promise<T>,
): Promise<T> {
  try {
    return await send("nothing");
  } catch (error) {
    if (!isRockpoolError(error, "UNIMPLEMENTED")) throw error;
    await requireVersion(bucket, key, undefined);
    return send("anything");
  }
}

export function newMaker(): string {
  return randomBytes(8).toString("hex");
}

function whose(uri: string, theirs: string | null, ours: string): Made {
  if (theirs === ours) return "created";
  if (theirs !== null) return "exists";
  throw new RockpoolError(
    "UNAVAILABLE",
    `Cannot tell who made ${uri}: the store does not keep metadata of objects`,
    "It is read again",
  );
}
