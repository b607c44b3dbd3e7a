/**
 * Keeps new keys from going below an object. A bucket takes `d/f` beside an object `d`, and one of
 * them then hides the other.
 * @module
 */
import { BoundedMap } from "../../base/common/bounded_map.ts";
import { isFinal } from "../store_error.ts";
import { nameTaken } from "../under_file_system.ts";
import type { ObjectBucket } from "./s3_client.ts";
import { prefixOf } from "./s3_keys.ts";

/** A busy directory costs one call in this time, instead of one for each file. */
const KNOWN_MS = 1000;
const DIRECTORIES_MAX = 1000;

type Look = { readonly askedMs: number; readonly isFree: Promise<boolean> };

export class S3Parents {
  readonly #bucket: Pick<ObjectBucket, "head">;
  readonly #top: string;
  readonly #looks = new BoundedMap<string, Look>(DIRECTORIES_MAX);

  /** @param root key of the mount's root */
  constructor(bucket: Pick<ObjectBucket, "head">, root: string) {
    this.#bucket = bucket;
    this.#top = prefixOf(root);
  }

  /** @throws RockpoolError ALREADY_EXISTS when an object has the name of a directory above a key */
  async requireNoFileAbove(key: string): Promise<void> {
    const parents: string[] = [];
    for (let end = key.indexOf("/", this.#top.length); end >= 0; end = key.indexOf("/", end + 1))
      parents.push(key.slice(0, end));
    const areFiles = await Promise.all(parents.map((parent) => this.#isFile(parent)));
    const file = parents[areFiles.indexOf(true)];
    if (file !== undefined)
      throw nameTaken(`/${key}`, `is below a file in the under store, /${file}`);
  }

  /** Only a free name is taken from an earlier call: an object may have been removed since. */
  async #isFile(key: string): Promise<boolean> {
    const last = this.#looks.get(key);
    const isRecent = last !== undefined && performance.now() - last.askedMs < KNOWN_MS;
    if (isRecent && (await last.isFree)) return false;
    const isFree = this.#isFree(key);
    this.#looks.set(key, { askedMs: performance.now(), isFree: isFree.catch(() => false) });
    return !(await isFree);
  }

  async #isFree(key: string): Promise<boolean> {
    try {
      return (await this.#bucket.head(key)) === null;
    } catch (error) {
      // A policy may allow only the keys below it.
      if (isFinal(error)) return true;
      throw error;
    }
  }
}
