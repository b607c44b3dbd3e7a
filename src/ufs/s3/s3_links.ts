/**
 * The symbolic links of s3fs: objects with the target as their content, and the type in the
 * metadata `mode`. Listings do not show that, so the first HEAD or GET finds it out.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import { LINK_TARGET_BYTES_MAX } from "../../base/common/posix.ts";
import { MAKER } from "./s3_types.ts";

const TYPE_BITS = 0o170000;
const LINK = 0o120000;

/** What Rockpool has written is what its writer sent, whatever the metadata says. */
export function isLinkOfS3fs(metadata: (name: string) => unknown, lengthBytes: number): boolean {
  const fits = lengthBytes > 0 && lengthBytes <= LINK_TARGET_BYTES_MAX;
  return fits && (Number(metadata("mode")) & TYPE_BITS) === LINK && metadata(MAKER) === undefined;
}

/** Makes a worker ask the masters for the file, which then load it as a link. */
export function isNoFile(place: string): RockpoolError {
  return new RockpoolError(
    "FAILED_PRECONDITION",
    `${place} is a symbolic link of s3fs`,
    "Open it again",
  );
}
