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

/** Words for a digest, length or time of the bytes, by the conventions of common tools. */
export const MEASURE =
  "(md5(sum|chksum)?|sha-?\\d+(sum)?|crc(32c?|64)?|checksum|digest|hash|etag|mtime|s3cmd-attrs|content-length)";
const HAS_MEASURE = new RegExp(`(^|[-_.])${MEASURE}($|[-_.])`, "i");

/** An extended attribute of a rewrite: the `Content-Encoding` that its first bytes show. */
export const ENCODING = "rockpool.encoding";
const SIGNATURES = { gzip: [0x1f, 0x8b, 0x08], zstd: [0x28, 0xb5, 0x2f, 0xfd] };
export const SIGNATURE_BYTES_MAX = 4;

/** The extended attributes with which a rewrite keeps a `Content-Encoding` that is still true. */
export function xattrOfEncoding(firstBytes: Uint8Array): ReadonlyMap<string, Uint8Array> {
  const found = Object.entries(SIGNATURES).filter(([, signature]) =>
    signature.every((byte, at) => firstBytes[at] === byte),
  );
  return new Map(found.map(([name]) => [ENCODING, new TextEncoder().encode(name)]));
}

export function encodingIn(xattr: Readonly<Record<string, Uint8Array>>): string | undefined {
  return ENCODING in xattr ? new TextDecoder().decode(xattr[ENCODING]) : undefined;
}

/** Prefix of the keys and parameters of client-side encryption. */
const ENVELOPE = `${META}x-amz-`;

export const ENCRYPTION = "x-amz-server-side-encryption";

export type ContentChange = {
  /** None of the old bytes stay. */
  readonly isRewrite?: boolean | undefined;
  /** That of a rewrite's bytes, if they show one. */
  readonly encoding?: string | undefined;
};

/** The headers of a new object. Without any, it gets a type by its extension. */
export type NewHeaders = ContentChange & {
  readonly own: ObjectHeaders;
  /** It takes the KMS key of the object that it replaces, and its headers if it has none. */
  readonly inherits: boolean;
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

/** False for a header that is known to describe the old bytes. */
export function survivesChange(name: string, value: unknown, change: ContentChange): boolean {
  if (change.isRewrite === true && name === "content-encoding")
    return typeof value === "string" && value.toLowerCase() === change.encoding;
  return !namesMeasure(name) && !(change.isRewrite === true && name.startsWith(ENVELOPE));
}

/** No name tells the `csv-sha256` of the bytes from the `git-hash` of their source. */
const namesMeasure = (name: string) =>
  name.startsWith(META) && HAS_MEASURE.test(name.slice(META.length));

/** Those that still hold for the changed bytes. */
export function forNewContent(headers: ObjectHeaders, change: ContentChange = {}): ObjectHeaders {
  return new Map([...headers].filter(([name, value]) => survivesChange(name, value, change)));
}
