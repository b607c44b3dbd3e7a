/**
 * Conditions and ranges of requests, by the rules of HTTP (RFC 9110) and S3.
 * @module
 */
import { spansOf } from "../../base/common/byte_ranges.ts";
import { invalidArgument, S3Error } from "./errors.ts";
import type { S3Request } from "./request.ts";

type Headers = S3Request["headers"];

/** What conditions are compared with. */
export type Version = { readonly etag: string; readonly modifiedMs: number };

/** The condition is not met: 304 for a reader that has this version, else 412. */
export type ReadRefusal = "notModified" | "failed";

const plain = (etag: string) =>
  etag
    .trim()
    .replace(/^W\//, "")
    .replace(/^"(.*)"$/, "$1");

function matches(header: string, etag: string): boolean {
  return header.split(",").some((one) => one.trim() === "*" || plain(one) === etag);
}

/** HTTP dates have seconds; an invalid date is ignored. */
function isAfter(modifiedMs: number, header: string): boolean | null {
  const ms = Date.parse(header);
  return Number.isNaN(ms) ? null : Math.floor(modifiedMs / 1000) > Math.floor(ms / 1000);
}

/**
 * Checks the conditions of a read.
 * @param prefix `x-amz-copy-source-` for those about the source of a copy
 */
export function readRefusal(
  headers: Headers,
  { etag, modifiedMs }: Version,
  prefix = "",
): ReadRefusal | null {
  const given = (name: string) => headers.get(`${prefix}${name}`);
  const ifMatch = given("if-match");
  const unmodifiedSince = given("if-unmodified-since");
  if (ifMatch !== undefined) {
    if (!matches(ifMatch, etag)) return "failed";
  } else if (unmodifiedSince !== undefined && isAfter(modifiedMs, unmodifiedSince) === true)
    return "failed";
  const ifNoneMatch = given("if-none-match");
  const modifiedSince = given("if-modified-since");
  if (ifNoneMatch !== undefined) return matches(ifNoneMatch, etag) ? "notModified" : null;
  const isOld = modifiedSince !== undefined && isAfter(modifiedMs, modifiedSince) === false;
  return isOld ? "notModified" : null;
}

/** Whether a client that resumes a download has the beginning of another version. */
export function isRangeOutdated(headers: Headers, { etag, modifiedMs }: Version): boolean {
  const seen = headers.get("if-range");
  return seen !== undefined && plain(seen) !== etag && seen !== new Date(modifiedMs).toUTCString();
}

/** What a write demands of the object that it replaces. */
export type WriteCondition =
  | { readonly kind: "none" }
  | { readonly kind: "absent" }
  | { readonly kind: "matches"; readonly header: string };

/** @throws S3Error NotImplemented for conditions that S3 does not take for writes */
export function writeCondition(headers: Headers): WriteCondition {
  // Beside If-Match, HTTP ignores it.
  if (headers.has("if-unmodified-since") && !headers.has("if-match"))
    throw new S3Error("NotImplemented", null, { Header: "If-Unmodified-Since" });
  const ifMatch = headers.get("if-match");
  const ifNoneMatch = headers.get("if-none-match");
  if (ifNoneMatch !== undefined && (ifMatch !== undefined || ifNoneMatch.trim() !== "*"))
    throw new S3Error("NotImplemented", null, {
      Header: "If-None-Match",
      additionalMessage:
        ifMatch === undefined
          ? "We don't accept the provided value of If-None-Match header for this API"
          : "Multiple conditional request headers present in the request",
    });
  if (ifNoneMatch !== undefined) return { kind: "absent" };
  return ifMatch === undefined ? { kind: "none" } : { kind: "matches", header: ifMatch };
}

export const preconditionFailed = (Condition: string) =>
  new S3Error("PreconditionFailed", null, { Condition });

/** @param current null: there is no object */
export function checkWrite(condition: WriteCondition, current: Version | null): void {
  if (condition.kind === "absent" && current !== null) throw preconditionFailed("If-None-Match");
  if (condition.kind !== "matches") return;
  if (current === null) throw new S3Error("NoSuchKey");
  if (!matches(condition.header, current.etag)) throw preconditionFailed("If-Match");
}

export const hasRemovalCondition = (headers: Headers) =>
  [
    "if-match",
    "if-unmodified-since",
    "x-amz-if-match-size",
    "x-amz-if-match-last-modified-time",
  ].some((name) => headers.has(name));

/** Checks the conditions of a deletion; an absent object meets them all. */
export function checkRemoval(
  headers: Headers,
  { etag, modifiedMs, lengthBytes }: Version & { readonly lengthBytes: number },
): void {
  const ifMatch = headers.get("if-match");
  if (ifMatch !== undefined && !matches(ifMatch, etag)) throw preconditionFailed("If-Match");
  if (
    ifMatch === undefined &&
    isAfter(modifiedMs, headers.get("if-unmodified-since") ?? "") === true
  )
    throw preconditionFailed("If-Unmodified-Since");
  const size = headers.get("x-amz-if-match-size");
  if (size !== undefined && Number(size) !== lengthBytes) throw preconditionFailed("If-Match-Size");
  const time = headers.get("x-amz-if-match-last-modified-time");
  if (time !== undefined && Math.floor(Date.parse(time) / 1000) !== Math.floor(modifiedMs / 1000))
    throw preconditionFailed("If-Match-Last-Mod-Time");
}

export type ByteRange = { readonly startBytes: number; readonly lengthBytes: number };

/**
 * The range of a read; null for the whole object, also when the header is no single range.
 * @throws S3Error InvalidRange when no byte is in it
 */
export function rangeOf(header: string | undefined, lengthBytes: number): ByteRange | null {
  const [, first, last] = /^bytes=(\d*)-(\d*)$/.exec(header ?? "") ?? [];
  const isReversed = last !== "" && Number(last) < Number(first);
  const spans = first === undefined || isReversed ? null : spansOf(header ?? "", lengthBytes);
  if (spans === null) return null;
  const [span] = spans;
  if (span !== undefined) return { startBytes: span.offset, lengthBytes: span.length };
  const facts = { RangeRequested: header ?? "", ActualObjectSize: lengthBytes };
  throw new S3Error("InvalidRange", null, facts);
}

/** The range of a copied part, which must lie within its source. */
export function copyRangeOf(header: string | undefined, lengthBytes: number): ByteRange {
  const name = "x-amz-copy-source-range";
  if (header === undefined || header === "") return { startBytes: 0, lengthBytes };
  const match = /^bytes=(\d{1,15})-(\d{1,15})$/.exec(header);
  const [first, last] = [Number(match?.[1]), Number(match?.[2])];
  if (match === null || last < first)
    throw invalidArgument(
      name,
      header,
      "The x-amz-copy-source-range value must be of the form bytes=first-last where first and last are the zero-based offsets of the first and last bytes to copy",
    );
  if (last >= lengthBytes)
    throw invalidArgument(
      name,
      String(lengthBytes),
      `Range specified is not valid for source object of size: ${lengthBytes}`,
    );
  return { startBytes: first, lengthBytes: last - first + 1 };
}
