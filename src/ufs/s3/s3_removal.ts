/**
 * Removes one version of an object, and finds out what happened when an answer is lost.
 *
 * A removal must not be repeated blindly: the first one may be done, and the key may be somebody
 * else's by then. Not every store keeps to the condition that a removal can have.
 * @module
 */

import { retryPrepared } from "../../base/world/waiting.ts";
import { storeRetries } from "../attempts.ts";
import type { Confirm } from "../under_file_system.ts";
import type { ObjectHeads } from "./s3_types.ts";

const ATTEMPTS_MAX = 4;
const PAUSE_MIN_MS = 50;

/**
 * @param remove asks the store once; resolves to false when it has another version
 * @param confirm called before each attempt. Its failure ends them, while one within `remove` would
 * look like a lost answer
 * @returns false when another version has taken the place of this one, and stays
 */
export async function removeOneVersion(
  bucket: Pick<ObjectHeads, "head">,
  key: string,
  etag: string,
  remove: () => Promise<boolean>,
  confirm?: Confirm,
): Promise<boolean> {
  const isGone = async (attempt: number) => {
    // An object that is there by now was made after the removal: it stays.
    if (attempt > 1 && (await bucket.head(key))?.etag !== etag) return true;
    await confirm?.();
    return false;
  };
  return retryPrepared(
    storeRetries(ATTEMPTS_MAX, PAUSE_MIN_MS),
    isGone,
    async (isDone, attempt) => isDone || (await remove()) || attempt > 1,
  );
}
