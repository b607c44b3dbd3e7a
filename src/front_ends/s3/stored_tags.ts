/**
 * Sets the tags of an object: first in its bucket, so that a refusal changes nothing, and then at
 * the masters.
 * @module
 */
import { ignoring } from "../../base/common/errors.ts";
import type { FileStatus } from "../../client/file_status.ts";
import { AS_KNOWN } from "../../client/options.ts";
import { ATTRIBUTE, decodeAttributes } from "./attributes.ts";
import { describe, type S3Call } from "./call.ts";
import { isInBucket } from "./stored_headers.ts";
import type { Tags } from "./tags.ts";

export async function setTags(call: S3Call, tags: Tags): Promise<void> {
  const { objects, signal } = call;
  let path = null as string | null;
  let sent = "";
  /** @returns false when the bucket needs no change */
  const send = async (status: FileStatus, wanted: Tags) => {
    const text = JSON.stringify([`${status.id}`, wanted]);
    if (!isInBucket(status) || !status.isPersisted || text === sent) return false;
    await objects.files.bucketHeaders.setTags(status, new Map(Object.entries(wanted)));
    sent = text;
    return true;
  };
  await describe(call, async (_, status) => {
    path = isInBucket(status) ? status.path : null;
    await send(status, tags);
    return { tags };
  });
  // The object may be queued, and another gateway's request may have overtaken this one.
  const options = { ...AS_KNOWN, awaitsPersist: true, signal };
  while (path !== null) {
    const status = await objects.files.getStatus(path, options).catch(ignoring("NOT_FOUND"));
    if (status?.xattr.has(ATTRIBUTE) !== true) return;
    if (!(await send(status, decodeAttributes(status.xattr).tags))) return;
  }
}
