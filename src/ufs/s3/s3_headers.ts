/**
 * The headers and tags of a bucket's objects. Those that come with a GET are remembered, so that
 * showing them costs no request.
 * @module
 */

import { RockpoolError } from "../../base/common/errors.ts";
import { typeByExtension } from "../../base/common/media_types.ts";
import {
  type ContentChange,
  forNewContent,
  type NewHeaders,
  NO_HEADERS,
  type ObjectHeaders,
  TAG_COUNT,
  TAGGING,
  taggingOf,
} from "../../base/common/object_headers.ts";
import { orNull } from "../../base/common/or_null.ts";
import type { HeaderCache } from "../../base/world/header_cache.ts";
import type { Headers, ObjectVersion } from "../under_file_system.ts";
import type { S3Bucket } from "./s3_client.ts";
import { etagsIn, type Look } from "./s3_copy_notes.ts";
import { kmsHeadersOf } from "./s3_encryption.ts";
import { headersIn, nullIfRefused, type RawHeaders } from "./s3_header_fields.ts";
import { keyOf } from "./s3_keys.ts";
import { bare } from "./s3_listing.ts";

export class S3Headers implements Headers {
  readonly #bucket: S3Bucket;
  readonly #cache: HeaderCache | undefined;

  constructor(bucket: S3Bucket, cache: HeaderCache | undefined) {
    this.#bucket = bucket;
    this.#cache = cache;
  }

  /** Notes the answer to a GET of this version. */
  note(path: string, fingerprint: string, answer: RawHeaders): void {
    const all = new Map(answer);
    const modifiedMs = Date.parse(String(all.get("last-modified")));
    this.#remember({ path, fingerprint, modifiedMs }, headersIn(all));
  }

  /** A GET or HEAD only counts the tags, so known ones stay while that count holds. */
  #remember(version: ObjectVersion, headers: ObjectHeaders): void {
    const count = Number(headers.get(TAG_COUNT));
    const tagging = count > 0 && !headers.has(TAGGING) && this.known(version)?.get(TAGGING);
    const keeps = tagging && new URLSearchParams(tagging).size === count;
    this.#cache?.set(
      this.#nameOf(version),
      keeps ? new Map(headers).set(TAGGING, tagging) : headers,
    );
  }

  known(version: ObjectVersion): ObjectHeaders | undefined {
    return this.#cache?.get(this.#nameOf(version));
  }

  async fetch(version: ObjectVersion, withTags: boolean): Promise<ObjectHeaders> {
    const key = keyOf(version.path);
    const seen = (await this.#head(key, version.fingerprint)) ?? NO_HEADERS;
    const headers = withTags && seen.size > 0 ? await this.#withTags(key, seen) : seen;
    this.#remember(version, headers);
    return headers;
  }

  async setTags(version: ObjectVersion, tags: ObjectHeaders): Promise<void> {
    const key = keyOf(version.path);
    if (!this.#bucket.traits.hasTags) return;
    // A server without tags might take the request for an upload.
    const hasTags = (await this.#bucket.tags(key)) !== null;
    const seen = await this.#head(key, version.fingerprint);
    if (seen === null) return;
    if (!hasTags)
      throw new RockpoolError(
        "FAILED_PRECONDITION",
        `Cannot tag ${this.#bucket.uri}/${key}: the store has no tags, or does not show them`,
        "Allow the mount's credentials s3:GetObjectTagging and s3:PutObjectTagging",
      );
    await this.#bucket.putTags(key, tags);
    const tagged = new Map(seen).set(TAGGING, taggingOf(tags)).set(TAG_COUNT, `${tags.size}`);
    this.#remember(version, tagged);
  }

  /** The headers with which an object is to be written. */
  async forNew(key: string, wanted: NewHeaders | undefined): Promise<ObjectHeaders> {
    const { own = NO_HEADERS, inherits = false, ...change } = wanted ?? {};
    const old = inherits ? await orNull(this.#bucket.look(key)).catch(nullIfRefused) : null;
    if (old === null) return own.size > 0 ? own : typeByExtension(key);
    const headers = own.size > 0 ? own : await this.#inherited(key, old, change);
    return new Map([...headers, ...kmsHeadersOf(old)]);
  }

  async #inherited(key: string, old: Look, change: ContentChange): Promise<ObjectHeaders> {
    const headers = headersIn(Object.entries(old.headers));
    const needsTags = Number(headers.get(TAG_COUNT)) > 0;
    return forNewContent(needsTags ? await this.#withTags(key, headers) : headers, change);
  }

  /** Null when the key has no object, or another version. */
  async #head(key: string, etag: string): Promise<ObjectHeaders | null> {
    const look = await orNull(this.#bucket.look(key));
    if (look === null) return null;
    const etags = ["", bare(look.found.ETag), ...etagsIn(look.found).formerEtags];
    return etags.includes(etag) ? headersIn(Object.entries(look.headers)) : null;
  }

  async #withTags(key: string, headers: ObjectHeaders): Promise<ObjectHeaders> {
    const tags = await this.#bucket.tags(key);
    return tags === null ? headers : new Map(headers).set(TAGGING, taggingOf(tags));
  }

  /** The same bytes may be uploaded again with other headers, and get the same etag. */
  #nameOf({ path, fingerprint, modifiedMs }: ObjectVersion): string {
    return `${this.#bucket.uri}${path}\0${fingerprint}\0${Math.floor(modifiedMs / 1000)}`;
  }
}
