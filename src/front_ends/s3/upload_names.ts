/**
 * The name of a multipart upload's directory, `.rockpool-s3-upload-<id>`. The id begins with the
 * time of its creation: milliseconds since 1970, in twelve hex digits.
 * @module
 */
import { HIDDEN } from "./names.ts";

export const UPLOAD_PREFIX = `${HIDDEN}upload-`;
export const UPLOAD_ID = /^[0-9a-f]{12}-[0-9a-f]{24}$/;
export const UPLOAD_TTL_MS = 7 * 24 * 3_600_000;

/** When the upload with this directory expires; null for any other name. */
export function uploadEndMs(name: string): number | null {
  if (!name.startsWith(UPLOAD_PREFIX)) return null;
  const id = name.slice(UPLOAD_PREFIX.length);
  return UPLOAD_ID.test(id) ? Number.parseInt(id.slice(0, 12), 16) + UPLOAD_TTL_MS : null;
}

/** Whether a part in an upload's directory may have this name. */
export const isPartName = (name: string) => /^\d{5}$/.test(name);
