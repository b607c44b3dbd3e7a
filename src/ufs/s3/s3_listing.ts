/**
 * Listings of a bucket: their pages, their order, and a search in them.
 * @module
 */
import { unescape as unescapeQuery } from "node:querystring";
import type { ListObjectsV2CommandInput, ListObjectsV2CommandOutput } from "@aws-sdk/client-s3";
import { uriEncode } from "../../base/common/uri_encode.ts";

/** An object's data in a listing. */
export type S3ListedObject = {
  readonly lengthBytes: number;
  readonly lastModifiedMs: number;
  readonly etag: string;
};

export type ListedKey = S3ListedObject & {
  readonly key: string;
  /**
   * In Azure: a blob whose own name ends in "/". A file may have that name without the slash, which
   * a marker of the directory would need.
   */
  readonly mayBeHidden?: boolean;
};

export type S3Page = {
  readonly objects: readonly ListedKey[];
  /** Common prefixes below the listed one, each with its "/" at the end. */
  readonly prefixes: readonly string[];
  /** True if no page follows. */
  readonly isLast?: boolean;
  /** See `rowsDigestOf`. */
  readonly digest?: string | undefined;
};

/** Answer of either version of the listing call. */
export type Listed = Omit<ListObjectsV2CommandOutput, "KeyCount"> & Pick<S3Page, "digest">;

/** In the order of the names, as a signature needs it. */
export function queryOf(input: Omit<ListObjectsV2CommandInput, "Bucket">): string {
  const optional = (name: string, value: string | number | undefined) =>
    value === undefined ? "" : `&${name}=${uriEncode(`${value}`)}`;
  const query =
    optional("continuation-token", input.ContinuationToken) +
    optional("delimiter", input.Delimiter) +
    optional("encoding-type", input.EncodingType) +
    optional("list-type", 2) +
    optional("max-keys", input.MaxKeys) +
    optional("prefix", input.Prefix) +
    optional("start-after", input.StartAfter);
  return query.slice(1);
}

export function pageOf(page: Listed): S3Page {
  const isEncoded = page.EncodingType === "url";
  const plain = (name: string | undefined) => (isEncoded ? decoded(name ?? "") : (name ?? ""));
  return {
    objects: (page.Contents ?? []).map(({ Key, Size, LastModified, ETag }) => ({
      key: plain(Key),
      lengthBytes: Size ?? 0,
      lastModifiedMs: LastModified?.getTime() ?? 0,
      etag: bare(ETag),
    })),
    prefixes: (page.CommonPrefixes ?? []).map(({ Prefix }) => plain(Prefix)),
  };
}

/** Whether a key comes after another one in a listing. */
export function isAfter(key: string, other: string): boolean {
  // Below the surrogates, UTF-16 has the order of UTF-8.
  if (!/[\ud800-\uffff]/.test(key)) return key > other;
  return Buffer.compare(Buffer.from(key), Buffer.from(other)) > 0;
}

export function lastOf(keys: readonly string[]): string | null {
  return keys.reduce<string | null>(
    (last, key) => (last === null || isAfter(key, last) ? key : last),
    null,
  );
}

/**
 * Finds keys in a listing that is read only once. They must be looked up in its order, else they
 * count as missing.
 */
export class OrderedKeys {
  readonly #pages: AsyncIterator<S3Page>;
  #page: readonly ListedKey[] = [];
  #at = 0;

  constructor(pages: AsyncIterable<S3Page>) {
    this.#pages = pages[Symbol.asyncIterator]();
  }

  async find(key: string): Promise<ListedKey | null> {
    const wanted = Buffer.from(key);
    for (;;) {
      const next = this.#page[this.#at];
      if (next !== undefined) {
        const order = Buffer.compare(Buffer.from(next.key), wanted);
        if (order >= 0) return order === 0 ? next : null;
        this.#at += 1;
        continue;
      }
      const { value, done } = await this.#pages.next();
      if (done === true) return null;
      this.#page = value.objects;
      this.#at = 0;
    }
  }
}

/** An etag without the quotation marks that some stores send. */
export function bare(etag: string | undefined): string {
  return (etag ?? "").replaceAll('"', "");
}

/** Stores that keep objects as files may have names that are not UTF-8. They get U+FFFD. */
function decoded(text: string): string {
  return /[%+]/.test(text) ? unescapeQuery(text.replaceAll("+", " ")) : text;
}
