/**
 * Which paths buckets and keys stand for. Bucket `photos` is the directory `/photos`, and key
 * `2024/a.jpg` in it the file `/photos/2024/a.jpg`. A key that ends with a slash is a directory.
 *
 * As in Alluxio, colons in the name of a bucket lead to a directory further down: `a:b` is `/a/b`.
 * @module
 */
import { NAME_BYTES_MAX, OBJECT_KEY_BYTES_MAX, PATH_BYTES_MAX } from "../../base/common/limits.ts";
import { S3Error } from "./errors.ts";

/** Names of unfinished uploads begin so. S3 does not show them, nor accept them in keys. */
export const HIDDEN = ".rockpool-s3-";

/** Whether S3 accepts the name for a new bucket. */
export function isBucketName(name: string): boolean {
  return (
    /^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$/.test(name) &&
    !/\.\.|^(\d+\.){3}\d+$/.test(name) &&
    !/^(xn--|sthree-|amzn-s3-demo-)|(-s3alias|--ol-s3|\.mrap|--x-s3)$/.test(name)
  );
}

/** The directory of a bucket. @throws S3Error NoSuchBucket for a name that no directory can have */
export function bucketPath(bucket: string): string {
  const names = bucket.split(":");
  const isPath = names.every((name) => !/^\.{0,2}$|[/\0]/.test(name) && !name.startsWith(HIDDEN));
  if (!isPath) throw new S3Error("NoSuchBucket", null, { BucketName: bucket });
  return `/${names.join("/")}`;
}

/** The names in a key. A final slash adds none. @throws S3Error when no path can stand for it */
export function namesOfKey(key: string): readonly string[] {
  const sizeBytes = Buffer.byteLength(key);
  const names = key.replace(/\/$/, "").split("/");
  const tooLong = names.some((name) => Buffer.byteLength(name) > NAME_BYTES_MAX);
  if (sizeBytes > OBJECT_KEY_BYTES_MAX || tooLong)
    throw new S3Error("KeyTooLongError", null, {
      Size: sizeBytes,
      MaxSizeAllowed: tooLong ? NAME_BYTES_MAX : OBJECT_KEY_BYTES_MAX,
    });
  const refused = (why: string) =>
    new S3Error("InvalidArgument", `The key cannot be a path in a file system: ${why}`, {
      ArgumentName: "Key",
      ArgumentValue: key,
    });
  if (names.some((name) => /^\.{0,2}$/.test(name)))
    throw refused('it begins with a slash, or has "//", or a name "." or ".."');
  if (key.includes("\0")) throw refused("it contains a NUL character");
  if (names.some((name) => name.startsWith(HIDDEN)))
    throw refused(`names that begin with ${HIDDEN} are for unfinished uploads`);
  return names;
}

/** The path of a key. @throws S3Error as `namesOfKey` */
export function keyPath(bucket: string, key: string): string {
  return pathBelow(bucketPath(bucket), key);
}

/** The path of a key that is relative to a directory. @throws S3Error as `namesOfKey` */
export function pathBelow(root: string, key: string): string {
  const path = `${root}/${namesOfKey(key).join("/")}`;
  if (Buffer.byteLength(path) > PATH_BYTES_MAX) throw new S3Error("KeyTooLongError");
  return path;
}

export const isDirectoryKey = (key: string) => key.endsWith("/");

export const parentOf = (path: string) => path.slice(0, path.lastIndexOf("/")) || "/";
