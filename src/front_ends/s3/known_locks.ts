/**
 * Remembers for a moment whether objects of a bucket can be locked, which each write has to know.
 *
 * Another gateway may switch locks on. It answers only when no gateway remembers the time before.
 * @module
 */
import { BoundedMap } from "../../base/common/bounded_map.ts";
import { sleep } from "../../base/world/waiting.ts";
import type { BucketLocks } from "./locks.ts";

const KEPT_MS = 200;
/** Clocks of two gateways may run a little differently. */
const ANSWER_AFTER_MS = KEPT_MS + 50;
const BUCKETS_MAX = 1000;

type Known = { readonly locks: Promise<BucketLocks | null>; readonly untilMs: number };

export class KnownLocks {
  readonly #known = new BoundedMap<string, Known>(BUCKETS_MAX);

  /** @param ask reads them from the masters, with the user's rights */
  of(
    user: string,
    bucket: string,
    ask: () => Promise<BucketLocks | null>,
  ): Promise<BucketLocks | null> {
    const nowMs = performance.now();
    const key = `${bucket}/${user}`;
    const known = this.#known.get(key);
    if (known !== undefined && nowMs < known.untilMs) return known.locks;
    const asked = { locks: ask(), untilMs: nowMs + KEPT_MS };
    this.#known.set(key, asked);
    asked.locks.catch(() => {
      if (this.#known.get(key) === asked) this.#known.delete(key);
    });
    return asked.locks;
  }
}

/** To be awaited after the locks of a bucket were changed. */
export async function forgottenByAll(): Promise<void> {
  await sleep(ANSWER_AFTER_MS);
}
