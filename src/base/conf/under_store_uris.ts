/**
 * The URIs of under stores that this version knows.
 * @module
 */

/** For messages. */
export const KNOWN_STORES =
  "a local directory (an absolute path, or file:///path), hdfs://host:port/path, a bucket (s3://, gs://, oss://, cos:// or obs://bucket/path), wasb:// or abfs://container@host/path, or http(s)://host/path";

const KNOWN = [
  /^(\/|file:\/(?!\/)|file:\/\/(localhost)?\/)/i,
  /^(s?web)?hdfs:\/\/[^/]*\//i,
  /^(s3a?|gs|oss|cos|obs|https?):\/\/[^/@]+(\/|$)/i,
  /^(wasb|abfs)s?:\/\/[^/@]+@[^/@]+(\/|$)/i,
];

export function isKnownStore(uri: string): boolean {
  return KNOWN.some((pattern) => pattern.test(uri));
}
