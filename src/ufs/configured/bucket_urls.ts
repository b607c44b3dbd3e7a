/**
 * Recognizes the web addresses of Amazon's buckets, which people copy in place of `s3://` URIs.
 * @module
 */
import { unescape as decoded } from "node:querystring";

const ENDPOINT = /^(?:(.+)\.)?s3(?:[.-][a-z0-9.-]+)?\.amazonaws\.com(?:\.cn)?$/;
const CONSOLE = /(^|\.)console\.aws\.amazon\.com$/;

/** The `s3://` form of an object URL, or of a page of the AWS console; null for other URLs. */
export function amazonBucketAt(url: string): string | null {
  if (!URL.canParse(url)) return null;
  const { hostname, pathname, searchParams } = new URL(url);
  const uriOf = (place: string) => `s3://${place.replace(/^\/|\/$/g, "")}`;
  const [, shown] = /^\/s3\/buckets\/([^/]+)/.exec(pathname) ?? [];
  if (CONSOLE.test(hostname) && shown !== undefined)
    return uriOf(`${shown}/${searchParams.get("prefix") ?? ""}`);
  const match = ENDPOINT.exec(hostname);
  return match && uriOf(`${match[1] ?? ""}${decoded(pathname)}`);
}
