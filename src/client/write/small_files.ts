/**
 * Writes small files with one journal entry. The leader keeps their lease in memory until they are
 * published, and may lose it before, so the writer must be able to start over.
 * @module
 */
import { isRockpoolError } from "../../common/errors.ts";
import { INLINE_BYTES_MAX } from "../../common/staging.ts";
import type { CreateFileOptions } from "../options.ts";

export type LeaseOptions = Pick<CreateFileOptions, "replayableBytes">;

/** A larger write-through that loses its lease would leave a multipart upload behind. */
export const isSmallFile = (lengthBytes: number): boolean => lengthBytes <= INLINE_BYTES_MAX;

/** @param write creates the file with these options, and publishes it */
export async function writeReplayable<T>(
  lengthBytes: number,
  write: (options: LeaseOptions) => Promise<T>,
): Promise<T> {
  if (isSmallFile(lengthBytes))
    try {
      return await write({ replayableBytes: lengthBytes });
    } catch (error) {
      if (!isRockpoolError(error, "NOT_FOUND")) throw error;
    }
  return write({});
}
