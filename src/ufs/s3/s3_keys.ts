/**
 * Paths of an under store as keys of S3. Pure.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import { OBJECT_KEY_BYTES_MAX } from "../../base/common/limits.ts";

/** Why an object at a new name stops a change. */
export const IN_THE_WAY = "is not to be replaced";

export function keyOf(path: string): string {
  const key = path.startsWith("/") ? path.slice(1) : path;
  return key.endsWith("/") ? key.replace(/\/+$/, "") : key;
}

/** What the keys below a directory begin with. */
export function prefixOf(key: string): string {
  return key === "" ? "" : `${key}/`;
}

export function nameOf(key: string): string {
  return key.slice(key.lastIndexOf("/") + 1);
}

/** The folder of a key, with "/" at its end; "" for the bucket itself. */
export function folderOf(key: string): string {
  return key.slice(0, key.lastIndexOf("/", key.length - 2) + 1);
}

export function isWithin(outer: string, inner: string): boolean {
  return outer === "" || inner === outer || inner.startsWith(`${outer}/`);
}

/** @throws RockpoolError INVALID_ARGUMENT when a key is too long */
export function requireFitting(key: string, bucketUri: string): void {
  const keyBytes = Buffer.byteLength(key);
  if (keyBytes > OBJECT_KEY_BYTES_MAX)
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      `/${key} in ${bucketUri} is invalid: S3 takes paths of up to ${OBJECT_KEY_BYTES_MAX} bytes, and it has ${keyBytes}`,
      "Use shorter names",
    );
}

export function exists(path: string, what: string): RockpoolError {
  return new RockpoolError(
    "ALREADY_EXISTS",
    `${path} exists in the under store and ${what}`,
    "Remove it first",
  );
}
