/**
 * The metadata by which a copy in S3 tells the etags that its bytes had before.
 *
 * Programs that rewrite an object often keep its metadata, and a copy's own etag is not known
 * before the copy is made. So the former etags come with the time by which the copy will be made,
 * by the store's clock. They do not count for an object that was written later.
 * @module
 */
import { isUtf8 } from "node:buffer";
import { createHash } from "node:crypto";
import type { HeadObjectCommandOutput, S3Client } from "@aws-sdk/client-s3";
import { META } from "../../base/common/object_headers.ts";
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
/** S3's limit. Some stores count the prefix of each name, too. */
const METADATA_BYTES_MAX = 2048;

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

/** Node gives each byte of a header as a character. s3_loading.ts sends text as UTF-8. */
function textOf(header: string): string {
  const bytes = Buffer.from(header, "latin1");
  return isUtf8(bytes) ? bytes.toString() : header;
}

export function fitsMetadata(metadata: Readonly<Record<string, string>>): boolean {
  const pairs = Object.entries(metadata).map(([name, value]) => META + name + value);
  return Buffer.byteLength(pairs.join("")) <= METADATA_BYTES_MAX;
}

/** Archives are not among them, since the copy could not be read; nor are MinIO's own tiers. */
const KEPT_CLASSES = [
  "STANDARD_IA",
  "ONEZONE_IA",
  "INTELLIGENT_TIERING",
  "GLACIER_IR",
  "REDUCED_REDUNDANCY",
];

/** A copy has the standard class unless it names its original's. */
export function storageClassOf({ found: { StorageClass } }: Look) {
  return KEPT_CLASSES.includes(StorageClass ?? "") ? StorageClass : undefined;
}

/** The headers and metadata of an object, for a copy that has to send them again. */
export function fieldsForCopy({ found }: Look) {
  const text = (header: string | undefined) => header && textOf(header);
  const metadata = Object.entries(found.Metadata ?? {});
  return {
    CacheControl: text(found.CacheControl),
    ContentDisposition: text(found.ContentDisposition),
    ContentEncoding: text(found.ContentEncoding),
    ContentLanguage: text(found.ContentLanguage),
    ContentType: text(found.ContentType),
    Expires: dateOf(found.ExpiresString),
    Metadata: Object.fromEntries(metadata.map(([name, value]) => [name, textOf(value)])),
  };
}

/**
 * The same, with `etag` added to the former ones.
 * @returns null if the metadata has no room for that. The copy is then known by its bytes
 */
export function notesForCopy(look: Look, etag: string) {
  const { found, nowMs } = look;
  const fields = fieldsForCopy(look);
  const copyMs = COPY_MIN_MS + Math.ceil((found.ContentLength ?? 0) / COPY_BYTES_PER_MS);
  const Metadata = {
    ...fields.Metadata,
    [FORMER]: withEtag(etagsIn(found).formerEtags, etag),
    [UNTIL]: String(nowMs + copyMs),
  };
  return fitsMetadata(Metadata) ? { ...fields, Metadata } : null;
}
