/**
 * What a bucket keeps of an object besides its bytes, as S3's headers. Pure.
 * @module
 */
import { uriEncode } from "./uri_encode.ts";

/** Names in lower case. */
export type ObjectHeaders = ReadonlyMap<string, string>;
export const NO_HEADERS: ObjectHeaders = new Map();

export const META = "x-amz-meta-";
export const TAGGING = "x-amz-tagging";
export const TAG_COUNT = "x-amz-tagging-count";
/** S3's type of an upload that names none. */
export const DEFAULT_TYPE = "binary/octet-stream";

export const CONTENT_HEADERS: readonly string[] = [
  "content-type",
  "cache-control",
  "content-disposition",
  "content-encoding",
  "content-language",
  "expires",
];

/** Times, modes and digests of the source file, which rclone and s3cmd attach by default. */
export const INCIDENTAL_METADATA: readonly string[] = ["mtime", "md5chksum", "s3cmd-attrs"];

/**
 * Names of metadata that hold a digest, length or time of the bytes, by the conventions of common
 * tools.
 */
const OF_BYTES =
  /(^|[-_.])(md5(sum|chksum)?|sha-?\d+(sum)?|crc(32c?|64)?|checksum|digest|hash|etag|mtime|s3cmd-attrs|content-length)($|[-_.])/i;

/** Prefix of the keys and parameters of client-side encryption. */
const ENVELOPE = `${META}x-amz-`;

export const ENCRYPTION = "x-amz-server-side-encryption";

/** The headers of a new object. Without any, it gets a type by its extension. */
export type NewHeaders = {
  readonly own: ObjectHeaders;
  /** It takes the KMS key of the object that it replaces, and its headers if it has none. */
  readonly inherits: boolean;
  /** It has none of that object's bytes. */
  readonly isRewrite?: boolean | undefined;
};

/**
 * The extended attributes of a version that inherits no headers (format:
 * src/front_ends/s3/attributes.ts).
 */
export function xattrOfHeaders(headers: ObjectHeaders): ReadonlyMap<string, Uint8Array> {
  const json = JSON.stringify({ v: 1, headers: Object.fromEntries(headers) });
  return new Map([["rockpool.s3", new TextEncoder().encode(json)]]);
}

/** Whether a location is in a store that speaks S3's protocol. */
export const keepsHeaders = (ufsPath: string) => /^(s3a?|gs|oss|cos|obs):/i.test(ufsPath);

/** The value of `x-amz-tagging`. */
export function taggingOf(tags: Iterable<readonly [string, string]>): string {
  return Array.from(tags, (pair) => pair.map(uriEncode).join("=")).join("&");
}

export function withoutHeaders(headers: ObjectHeaders, isDropped: (name: string) => boolean) {
  return new Map([...headers].filter(([name]) => !isDropped(name)));
}

export const isEncryptionHeader = (name: string) => name.startsWith(ENCRYPTION);

/** False for a header that is known to describe the old bytes. */
export function survivesChange(name: string, isRewrite: boolean): boolean {
  if (isRewrite && (name === "content-encoding" || name.startsWith(ENVELOPE))) return false;
  return !(name.startsWith(META) && OF_BYTES.test(name.slice(META.length)));
}

/** Those that still hold when some bytes have changed, or with `isRewrite`, all. */
export function forNewContent(headers: ObjectHeaders, isRewrite = false): ObjectHeaders {
  return withoutHeaders(headers, (name) => !survivesChange(name, isRewrite));
}
