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

/** The headers of a new object. Without any, it gets a type by its extension. */
export type NewHeaders = {
  readonly own: ObjectHeaders;
  /** Without its own, it takes those of the object that it replaces. */
  readonly inherits: boolean;
};

/** Whether a location is in a store that speaks S3's protocol. */
export const keepsHeaders = (ufsPath: string) => /^(s3a?|gs|oss|cos|obs):/i.test(ufsPath);

/** The value of `x-amz-tagging`. */
export function taggingOf(tags: Iterable<readonly [string, string]>): string {
  return Array.from(tags, (pair) => pair.map(uriEncode).join("=")).join("&");
}

export function withoutHeaders(headers: ObjectHeaders, isDropped: (name: string) => boolean) {
  return new Map([...headers].filter(([name]) => !isDropped(name)));
}

/** Those that still hold when the bytes have changed. */
export function forNewContent(headers: ObjectHeaders): ObjectHeaders {
  return withoutHeaders(headers, (name) => INCIDENTAL_METADATA.some((key) => name === META + key));
}
