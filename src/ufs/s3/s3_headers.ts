/**
 * The headers and tags of a bucket's objects. Those that come with a GET are remembered, so that
 * showing them costs no request.
 * @module
 */
import { typeByExtension } from "../../common/media_types.ts";
import {
  forNewContent,
  type NewHeaders,
  NO_HEADERS,
  type ObjectHeaders,
  TAG_COUNT,
  TAGGING,
  taggingOf,
} from "../../common/object_headers.ts";
import { orNull } from "../../common/or_null.ts";
import type { HeaderCache } from "../../world/header_cache.ts";
import type { Headers, ObjectVersion } from "../capabilities.ts";
import type { S3Bucket } from "./s3_client.ts";
import { etagsIn } from "./s3_copy_notes.ts";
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
    this.#cache?.set(this.#nameOf({ path, fingerprint, modifiedMs }), headersIn(all));
  }

  known(version: ObjectVersion): ObjectHeaders | undefined {
    return this.#cache?.get(this.#nameOf(version));
  }

  async fetch(version: ObjectVersion, withTags: boolean): Promise<ObjectHeaders> {
    const key = keyOf(version.path);
    const headers = (await this.#head(key, version.fingerprint)) ?? NO_HEADERS;
    this.#cache?.set(this.#nameOf(version), headers);
    return withTags && headers.size > 0 ? this.#withTags(key, headers) : headers;
  }

  async setTags({ path, fingerprint }: ObjectVersion, tags: ObjectHeaders): Promise<void> {
    const key = keyOf(path);
    // A server without tags might take the request for an upload.
    if ((await this.#bucket.tags(key)) === null) return;
    if ((await this.#head(key, fingerprint)) === null) return;
    await this.#bucket.putTags(key, tags).catch(nullIfRefused);
  }

  /** The headers with which an object is to be written. */
  async forNew(key: string, wanted: NewHeaders | undefined): Promise<ObjectHeaders> {
    if (wanted !== undefined && wanted.own.size > 0) return wanted.own;
    const old = wanted?.inherits === true ? await this.#head(key, "").catch(nullIfRefused) : null;
    if (old === null) return typeByExtension(key);
    return forNewContent(Number(old.get(TAG_COUNT)) > 0 ? await this.#withTags(key, old) : old);
  }

  /** Null when the key has no object, or another version. */
  async #head(key: string, etag: string): Promise<ObjectHeaders | null> {
    const look = await orNull(this.#bucket.look(key));
    if (look === null) return null;
    const etags = ["", bare(look.found.ETag), ...etagsIn(look.found).formerEtags];
    return etags.includes(etag) ? headersIn(Object.entries(look.headers)) : null;
  }

  async #withTags(key: string, headers: ObjectHeaders): Promise<ObjectHeaders> {
    const tagging = taggingOf((await this.#bucket.tags(key)) ?? []);
    return tagging === "" ? headers : new Map(headers).set(TAGGING, tagging);
  }

  /** The same bytes may be uploaded again with other headers, and get the same etag. */
  #nameOf({ path, fingerprint, modifiedMs }: ObjectVersion): string {
    return `${this.#bucket.uri}${path}\0${fingerprint}\0${Math.floor(modifiedMs / 1000)}`;
  }
}
