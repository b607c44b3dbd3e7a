/**
 * Corrects answers to HEAD by a listing, for stores that tell of other things than stored objects.
 * @module
 */
import type { ObjectBucket, S3Object } from "./s3_client.ts";

type Lister = Pick<ObjectBucket, "list">;

/** Only a listing tells the length and the etag of an object that the store unpacks. */
export async function asListed(bucket: Lister, key: string, object: S3Object): Promise<S3Object> {
  for await (const { objects } of bucket.list(key, { isFlat: true, atOnce: 1 })) {
    const [first] = objects;
    if (first === undefined) continue;
    if (first.key !== key) break;
    const { lengthBytes, etag } = first;
    return { ...object, lengthBytes, etag, isRecoded: lengthBytes > 0 };
  }
  return object;
}

/**
 * Whether a key names a folder and no object. In a bucket with versions, SeaweedFS answers HEAD for
 * a folder as for an empty object of the version "null".
 */
export async function isFolderOnly(bucket: Lister, key: string): Promise<boolean> {
  const { done, value } = await bucket.list(key, { atOnce: 2 }).next();
  if (done === true) return false;
  return value.prefixes.includes(`${key}/`) && !value.objects.some((one) => one.key === key);
}
