/**
 * Reads answers to HEAD, and corrects them by a listing where a store tells of other things than
 * stored objects.
 * @module
 */

import type { HeadObjectCommandOutput } from "@aws-sdk/client-s3";
import { etagsIn } from "./s3_copy_notes.ts";
import { S3Error } from "./s3_errors.ts";
import { isLinkOfS3fs } from "./s3_links.ts";
import { bare, type ListedKey, type S3Page } from "./s3_listing.ts";
import { MAKER, type S3Object } from "./s3_types.ts";

/** An object before any correction. See `isFolderOnly`. */
export type HeadedObject = S3Object & { readonly mayBeFolder?: true };

export function objectOf(found: HeadObjectCommandOutput): HeadedObject {
  return {
    lengthBytes: found.ContentLength ?? 0,
    lastModifiedMs: found.LastModified?.getTime() ?? 0,
    etag: bare(found.ETag),
    maker: found.Metadata?.[MAKER] ?? null,
    isRecoded: found.ContentLength === undefined,
    ...etagsIn(found),
    ...(isLinkOfS3fs((name) => found.Metadata?.[name], found.ContentLength ?? 0) && {
      isLink: true,
    }),
    ...(found.VersionId === "null" && found.ContentLength === 0 && { mayBeFolder: true }),
  };
}

/** Null for a folder. */
export async function corrected(
  bucket: Lister,
  key: string,
  { mayBeFolder, ...object }: HeadedObject,
): Promise<S3Object | null> {
  if (mayBeFolder && !key.endsWith("/") && (await isFolderOnly(bucket, key))) return null;
  return object.isRecoded === true ? asListed(bucket, key, object) : object;
}

export const needsCorrection = (object: HeadedObject) => object.mayBeFolder ?? object.isRecoded;

type Lister = {
  list(prefix: string, options: { isFlat?: boolean; atOnce: number }): AsyncGenerator<S3Page>;
};

/**
 * S3 answers HEAD for a missing key with 403 unless the caller may list the bucket, and a policy
 * may grant listings of one prefix only.
 * @throws the error of the HEAD, unless a listing shows that the key is free
 */
export async function nullIfUnlisted(bucket: Lister, key: string, error: unknown): Promise<null> {
  if (!(error instanceof S3Error) || error.http !== 403) throw error;
  const listed = await findListed(bucket, key).catch(() => Promise.reject(error));
  if (listed !== null) throw error;
  return null;
}

async function findListed(bucket: Lister, key: string): Promise<ListedKey | null> {
  for await (const { objects } of bucket.list(key, { isFlat: true, atOnce: 1 })) {
    const [first] = objects;
    if (first !== undefined) return first.key === key ? first : null;
  }
  return null;
}

/** Only a listing tells the length and the etag of an object that the store unpacks. */
async function asListed(bucket: Lister, key: string, object: S3Object): Promise<S3Object> {
  const listed = await findListed(bucket, key);
  if (listed === null) return object;
  const { lengthBytes, etag } = listed;
  return { ...object, lengthBytes, etag, isRecoded: lengthBytes > 0 };
}

/**
 * Whether a key names a folder and no object. In a bucket with versions, SeaweedFS answers HEAD for
 * a folder as for an empty object of the version "null".
 */
async function isFolderOnly(bucket: Lister, key: string): Promise<boolean> {
  const { done, value } = await bucket.list(key, { atOnce: 2 }).next();
  if (done === true) return false;
  return value.prefixes.includes(`${key}/`) && !value.objects.some((one) => one.key === key);
}
