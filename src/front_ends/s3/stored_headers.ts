/**
 * Shows an object that was not written through S3 with the headers and tags of its bucket.
 * @module
 */

import { ignoring, isRockpoolError } from "../../base/common/errors.ts";
import { typeByExtension } from "../../base/common/media_types.ts";
import {
  CONTENT_HEADERS,
  keepsHeaders,
  META,
  NO_HEADERS,
  type ObjectHeaders,
  TAGGING,
} from "../../base/common/object_headers.ts";
import type { HeaderCache } from "../../base/world/header_cache.ts";
import type { FileStatus } from "../../client/file_status.ts";
import type { FileSystem } from "../../client/file_system.ts";
import { ATTRIBUTE, decodeAttributes, type ObjectAttributes } from "./attributes.ts";

export const isInBucket = ({ isDirectory, ufsPath }: FileStatus) =>
  !isDirectory && keepsHeaders(ufsPath);
const isDescribedByBucket = (status: FileStatus) =>
  isInBucket(status) && !status.xattr.has(ATTRIBUTE);
const isStored = ({ isPersisted, storedRevision }: FileStatus) =>
  isPersisted || storedRevision !== null;

/** For GET and HEAD. Null while the bucket does not answer; cached bytes are served anyway. */
export async function storedHeaders(
  files: FileSystem,
  status: FileStatus,
  cache: HeaderCache,
): Promise<ObjectHeaders | null> {
  if (!isDescribedByBucket(status)) return NO_HEADERS;
  if (!isStored(status)) return typeByExtension(status.path);
  const version = `${status.id} ${status.ufsFingerprint}`;
  const known = cache.get(version);
  if (known !== undefined) return known;
  const headers = await files.bucketHeaders
    .get(status, { isExact: false })
    .catch((error: unknown) =>
      isRockpoolError(error, "UNAVAILABLE") ? null : (ignoring()(error) ?? NO_HEADERS),
    );
  // None come while the object is being renamed.
  if (headers !== null && headers.size > 0) cache.set(version, headers);
  return headers;
}

const tagsIn = (tagging: string | undefined) => Object.fromEntries(new URLSearchParams(tagging));

/** Others may tag an object without changing its version. Null when its bucket does not tell. */
async function currentTags(files: FileSystem, status: FileStatus) {
  if (!isInBucket(status) || !status.isPersisted) return null;
  const asked = files.bucketHeaders.get(status, { isExact: true, isOptional: true });
  const tagging = (await asked.catch(ignoring()))?.get(TAGGING);
  return tagging === undefined ? null : tagsIn(tagging);
}

/**
 * For copies and tags: what the bucket has now, or was last seen to have. They never go without.
 */
export async function exactAttributes(
  files: FileSystem,
  status: FileStatus,
): Promise<ObjectAttributes> {
  const attributes = decodeAttributes(status.xattr);
  if (!isDescribedByBucket(status))
    return { ...attributes, tags: (await currentTags(files, status)) ?? attributes.tags };
  const stored = isStored(status)
    ? await files.bucketHeaders.get(status, { isExact: true }).catch(ignoring("UNIMPLEMENTED"))
    : typeByExtension(status.path);
  const all = [...(stored ?? [])];
  const meta = all.filter(([name]) => name.startsWith(META));
  return {
    ...attributes,
    headers: Object.fromEntries(all.filter(([name]) => CONTENT_HEADERS.includes(name))),
    meta: Object.fromEntries(meta.map(([name, value]) => [name.slice(META.length), value])),
    tags: tagsIn(stored?.get(TAGGING)),
  };
}

/** What the masters keep of an object when some of its attributes are changed. */
export async function keptAttributes(
  files: FileSystem,
  status: FileStatus,
): Promise<ObjectAttributes> {
  if (isDescribedByBucket(status)) return exactAttributes(files, status);
  return decodeAttributes(status.xattr);
}
