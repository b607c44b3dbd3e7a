/**
 * Removes many objects of a bucket: by one call for a thousand, or one by one on stores that do not
 * know that call. A `confirm` is called before each call.
 * @module
 */

import { forEachLimited } from "../../base/world/concurrency.ts";
import { retryPrepared } from "../../base/world/waiting.ts";
import { storeRetries } from "../attempts.ts";
import type { Confirm } from "../under_file_system.ts";
import {
  isUnknownCall,
  type ObjectBucket,
  REMOVED_AT_ONCE_MAX,
  type Removal,
} from "./s3_client.ts";
import { S3Error } from "./s3_errors.ts";
import type { ListedKey } from "./s3_listing.ts";
import { type OnModeChange, StoreFeature } from "./s3_mode.ts";

const ATTEMPTS_MAX = 4;
const PAUSE_MIN_MS = 100;
const LOOKS_AT_ONCE = 16;

export class S3Remover {
  readonly #bucket: ObjectBucket;
  /** Null for a store that is known to lack it. */
  readonly #bulk: StoreFeature | null;
  readonly #conditions: StoreFeature;

  constructor(bucket: ObjectBucket, worksInBulk = true, onModeChange?: OnModeChange) {
    this.#bucket = bucket;
    this.#bulk = worksInBulk ? new StoreFeature("bulkRemovals", onModeChange) : null;
    this.#conditions = new StoreFeature("bulkRemovalConditions", onModeChange);
  }

  /** Removes objects, in whatever version they are. */
  async removeKeys(keys: readonly string[], confirm?: Confirm): Promise<void> {
    await this.#removeAll(
      keys.map((key) => ({ key, etag: null })),
      confirm,
    );
  }

  /**
   * Removes listed objects, except those that were replaced since. Stores that do not know the
   * condition remove these, too.
   * @returns the keys of replaced objects, which stay
   */
  removeVersions(objects: readonly ListedKey[], confirm?: Confirm): Promise<readonly string[]> {
    // An object that stands for a directory has no bytes to lose.
    const etagOf = ({ key, etag }: ListedKey) => (key.endsWith("/") ? null : etag);
    return this.#removeAll(
      objects.map((one) => ({ key: one.key, etag: etagOf(one) })),
      confirm,
    );
  }

  async #removeAll(objects: readonly Removal[], confirm?: Confirm): Promise<readonly string[]> {
    const replaced: string[] = [];
    for (let at = 0; at < objects.length; at += REMOVED_AT_ONCE_MAX)
      replaced.push(
        ...(await this.#removeSome(objects.slice(at, at + REMOVED_AT_ONCE_MAX), confirm)),
      );
    return replaced;
  }

  async #removeSome(objects: readonly Removal[], confirm?: Confirm): Promise<readonly string[]> {
    const versions = objects.filter(({ etag }) => etag !== null);
    const keepsConditions = versions.length === 0 || this.#bucket.traits.deletesVersionsInBulk;
    if (this.#bulk?.isUsed && keepsConditions && objects.length > 1)
      try {
        return await this.#repeatInBulk(objects, confirm);
      } catch (error) {
        // Older stores do not know the call, or expect another checksum.
        if (!isUnknownCall(error)) throw error;
        this.#bulk.avoid(error);
      }
    const replaced: string[] = [];
    await forEachLimited(versions, LOOKS_AT_ONCE, async ({ key, etag }) => {
      if (!(await this.#removeOne(key, etag ?? "", confirm))) replaced.push(key);
    });
    // In order: some stores keep real directories.
    for (const { key, etag } of objects) if (etag === null) await this.#bucket.remove(key, confirm);
    return replaced;
  }

  /** @returns false when the object has another etag */
  async #removeOne(key: string, etag: string, confirm?: Confirm): Promise<boolean> {
    if (etag !== "") return this.#bucket.removeVersion(key, etag, confirm);
    // A store may tell etags that it does not list.
    const found = await this.#bucket.head(key);
    return found === null || this.#bucket.removeSeen(key, found.etag, confirm);
  }

  /**
   * A call whose answer is lost may be done, and others may have used the keys since. Some stores
   * ignore etags here, so the objects are looked at before the call is repeated. Other versions
   * count as made after the removal.
   */
  async #repeatInBulk(objects: readonly Removal[], confirm?: Confirm): Promise<readonly string[]> {
    let rest = objects;
    const dropSettled = async (attempt: number) => {
      if (attempt === 1) return;
      const settled = new Set<string>();
      await forEachLimited(rest, LOOKS_AT_ONCE, async ({ key, etag }) => {
        if (etag !== null && (await this.#bucket.head(key))?.etag !== etag) settled.add(key);
      });
      rest = rest.filter(({ key }) => !settled.has(key));
    };
    const retryIf = (error: unknown) => error instanceof S3Error && error.status === "UNAVAILABLE";
    const retries = { ...storeRetries(ATTEMPTS_MAX, PAUSE_MIN_MS), retryIf };
    return retryPrepared(retries, dropSettled, async () =>
      rest.length === 0 ? [] : this.#removeInBulk(rest, confirm),
    );
  }

  async #removeInBulk(objects: readonly Removal[], confirm?: Confirm): Promise<readonly string[]> {
    const removeAnyVersion = () =>
      this.#bucket.removeMany(
        objects.map(({ key }) => ({ key, etag: null })),
        confirm,
      );
    if (this.#conditions.isUsed && objects.some(({ etag }) => etag !== null && etag !== ""))
      try {
        return await this.#bucket.removeMany(objects, confirm);
      } catch (error) {
        if (!isUnknownCall(error)) throw error;
        const left = await removeAnyVersion();
        this.#conditions.avoid(error); // it was the condition that the store refused
        return left;
      }
    return removeAnyVersion();
  }
}
