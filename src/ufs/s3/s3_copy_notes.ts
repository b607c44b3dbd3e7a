/**
 * The metadata by which a copy in S3 tells the etags that its bytes had before.
 *
 * Programs that rewrite an object often keep its metadata, and a copy's own etag is not known
 * before the copy is made. So the former etags come with the time by which the copy will be made,
 * by the store's clock. They do not count for an object that was written later.
 * @module
 */
import { createHash } from "node:crypto";
import type { HeadObjectCommandOutput, S3Client } from "@aws-sdk/client-s3";
import { formerEtagsOf, withEtag } from "./former_etags.ts";
import { dateOf } from "./s3_header_fields.ts";
import { bare } from "./s3_listing.ts";
import type { s3 } from "./s3_sdk.ts";

/** Name of the metadata with the former etags, separated by blanks. */
const FORMER = "rockpool-former-etags";
/** Name of the metadata with the latest time of the copy, in milliseconds since 1970. */
const UNTIL = "rockpool-former-until";
/** A copy may take this long, and longer by its length. A slower one counts as another version. */
const COPY_MIN_MS = 10_000;
const COPY_BYTES_PER_MS = 10_000;
/** Limit of S3 for all parts but the last: an object of at most this length has one part. */
export const PART_BYTES_MIN = 5 * 1024 * 1024;

/** The answer to HEAD, and the store's time of it. */
export type Look = {
  readonly found: HeadObjectCommandOutput;
  readonly nowMs: number;
  readonly headers: Readonly<Record<string, string>>;
};

export async function lookAt(
  { sdk, client }: { readonly sdk: typeof s3; readonly client: S3Client },
  object: { readonly Bucket: string; readonly Key: string },
): Promise<Look> {
  let headers: Look["headers"] = {};
  const command = new sdk.HeadObjectCommand(object);
  command.middlewareStack.add(
    (next) => async (args) => {
      const result = await next(args);
      ({ headers } = result.response as Pick<Look, "headers">); // as all of HTTP
      return result;
    },
    { step: "deserialize" },
  );
  const found = await client.send(command);
  return { found, headers, nowMs: Date.parse(headers["date"] ?? "") || Date.now() };
}

/** The etag that bytes with this MD5 have as an upload of one part. */
function etagAsOnePart(md5: string): string {
  return `${createHash("md5").update(Buffer.from(md5, "hex")).digest("hex")}-1`;
}

/** See S3Object for the two lists. */
export function etagsIn({ Metadata, LastModified, ETag }: HeadObjectCommandOutput) {
  const notedEtags = formerEtagsOf(Metadata?.[FORMER]);
  const isInTime = (LastModified?.getTime() ?? Number.NaN) <= Number(Metadata?.[UNTIL]);
  const isProven = (etag: string) => etag === etagAsOnePart(bare(ETag));
  return { notedEtags, formerEtags: isInTime ? notedEtags : notedEtags.filter(isProven) };
}

/** Headers and metadata for a copy of an object, which add `etag` to the former ones. */
export function notesForCopy({ found, nowMs }: Look, etag: string) {
  const { CacheControl, ContentDisposition, ContentEncoding, ContentLanguage, ContentType } = found;
  const copyMs = COPY_MIN_MS + Math.ceil((found.ContentLength ?? 0) / COPY_BYTES_PER_MS);
  return {
    ...{ CacheControl, ContentDisposition, ContentEncoding, ContentLanguage, ContentType },
    Expires: dateOf(found.ExpiresString),
    Metadata: {
      ...found.Metadata,
      [FORMER]: withEtag(etagsIn(found).formerEtags, etag),
      [UNTIL]: String(nowMs + copyMs),
    },
  };
}
