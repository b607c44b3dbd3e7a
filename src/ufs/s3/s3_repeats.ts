/**
 * Keeps a copy that is repeated, or arrives late, from replacing what was written since. Some
 * stores ignore the conditions on the new name of a copy.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import { isFinal } from "../store_error.ts";
import type { Confirm } from "../under_file_system.ts";
import { S3Error, versionChanged } from "./s3_errors.ts";
import type { ObjectHeads, Replaces } from "./s3_types.ts";

/**
 * Fails as the store's condition would, with S3Error 412.
 * @param etag undefined: there must be no object
 */
export async function requireVersion(bucket: ObjectHeads, key: string, etag: string | undefined) {
  const found = await bucket.head(key);
  if (found?.etag !== etag) throw versionChanged(`${bucket.uri}/${key}`);
  return found;
}

/**
 * A `confirm` for one copy, which looks at the new name each time that the copy is sent again.
 * It fails as the store's condition would, with S3Error 412.
 */
export function confirmOfCopy(
  bucket: ObjectHeads,
  to: string,
  replaces: Replaces,
  confirm: Confirm | undefined,
): Confirm {
  let isRepeat = false;
  return async () => {
    if (isRepeat && replaces !== "anything")
      await requireVersion(bucket, to, replaces === "nothing" ? undefined : replaces.etag);
    isRepeat = true;
    await confirm?.();
  };
}

/** An original is no longer in the version that was to be copied. */
export class OriginalChanged extends RockpoolError {
  /** @param place its URI */
  constructor(place: string) {
    super("UNAVAILABLE", `${place} was replaced while it was copied`, "It is tried again");
  }
}

/**
 * @param wanted "": the listing told none
 * @param found undefined: the object is gone, which its copy reports
 * @throws OriginalChanged
 */
export function requireOriginal(place: string, wanted: string, found: string | undefined): void {
  if (wanted !== "" && found !== undefined && found !== wanted) throw new OriginalChanged(place);
}

/**
 * Sends a copy for one version of the original, so that it does nothing if it arrives after that
 * name was used again. When the store refuses a condition that holds, it is sent without.
 * @throws OriginalChanged
 */
export async function copyOfVersion<T>(
  bucket: ObjectHeads,
  { key, etag }: { readonly key: string; readonly etag: string },
  send: (condition: { readonly CopySourceIfMatch?: string }) => Promise<T>,
): Promise<T> {
  if (etag === "") return send({});
  try {
    return await send({ CopySourceIfMatch: `"${etag}"` });
  } catch (error) {
    const isRefused = error instanceof S3Error && isFinal(error);
    if (!isRefused || ![400, 412, 501].includes(error.http)) throw error;
    requireOriginal(`${bucket.uri}/${key}`, etag, (await bucket.head(key))?.etag);
    return send({});
  }
}
