/**
 * Directories that are marked by an empty object `NAME_$folder$`, as EMR does, and Alluxio with
 * that `alluxio.underfs.s3.directory.suffix`. Only such a marker shows an empty directory.
 * @module
 */
import type { Confirm } from "../under_file_system.ts";
import { type Child, FOLDER_SUFFIX, isEmrMarker } from "./s3_children.ts";
import type { ObjectBucket } from "./s3_client.ts";
import type { ListedKey } from "./s3_listing.ts";

export class FolderMarkers {
  readonly #bucket: ObjectBucket;

  constructor(bucket: ObjectBucket) {
    this.#bucket = bucket;
  }

  async #etagOf(key: string): Promise<string | null> {
    const marker = await this.#bucket.head(key + FOLDER_SUFFIX);
    return marker?.lengthBytes === 0 ? marker.etag : null;
  }

  async has(key: string): Promise<boolean> {
    return (await this.#etagOf(key)) !== null;
  }

  async create(key: string, confirm: Confirm | undefined): Promise<void> {
    if ((await this.#bucket.head(key + FOLDER_SUFFIX)) !== null) return;
    await confirm?.();
    await this.#bucket.put(key + FOLDER_SUFFIX, new Uint8Array());
  }

  async remove(key: string, confirm: Confirm | undefined): Promise<void> {
    const etag = await this.#etagOf(key);
    if (etag !== null) await this.#bucket.removeSeen(key + FOLDER_SUFFIX, etag, confirm);
  }

  /** Replaces a marker by one within its directory, which a rename moves like all other keys. */
  async moveInside(key: string, confirm: Confirm | undefined): Promise<void> {
    if (!(await this.has(key))) return;
    await confirm?.();
    if ((await this.#bucket.head(`${key}/`)) === null)
      await this.#bucket.put(`${key}/`, new Uint8Array());
    await this.remove(key, confirm);
  }

  /**
   * @returns a function that adds the directories which only a marker shows to the children of each
   * page. A marker sorts after all other keys of its name.
   */
  listing(prefix: string): (children: readonly Child[], objects: readonly ListedKey[]) => Child[] {
    const seen = new Set([""]);
    return (children, objects) => {
      for (const { name } of children) seen.add(name);
      const names = objects
        .filter((object) => isEmrMarker(object.key, object))
        .map(({ key }) => key.slice(prefix.length, -FOLDER_SUFFIX.length))
        .filter((name) => !seen.has(name));
      return [...children, ...names.map((name) => ({ name, object: null }))];
    };
  }
}
