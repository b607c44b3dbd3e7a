/**
 * Writes small files with one journal entry. The leader keeps their lease in memory until they are
 * published, and may lose it before, so the writer must be able to start over.
 * @module
 */
import { isRockpoolError } from "../../base/common/errors.ts";
import { STREAMED_HELD_BYTES_MAX } from "../../base/common/staging.ts";
import type { CreateFileOptions } from "../options.ts";

export type LeaseOptions = Pick<CreateFileOptions, "replay">;

/** Writers buffer so much. A write-through must leave no multipart upload when it starts over. */
const SMALL_BYTES_MAX = Math.min(64 * 1024, STREAMED_HELD_BYTES_MAX);

export const isSmallFile = (lengthBytes: number): boolean => lengthBytes <= SMALL_BYTES_MAX;

/** @param write creates the file with these options, and publishes it */
export async function writeReplayable<T>(
  lengthBytes: number,
  write: (options: LeaseOptions) => Promise<T>,
): Promise<T> {
  let isLazy = false;
  const onLazy = () => {
    isLazy = true;
  };
  if (isSmallFile(lengthBytes))
    try {
      return await write({ replay: { lengthBytes, onLazy } });
    } catch (error) {
      // A journaled lease ends only because others have removed or replaced the file.
      if (!isLazy || !isRockpoolError(error, "NOT_FOUND")) throw error;
    }
  return write({});
}
