/**
 * Calls for a file that others may move at any moment. The masters take paths, and tell the path of
 * an id.
 * @module
 */
import type { FileStatus } from "../client/file_status.ts";
import type { FileSystem } from "../client/file_system.ts";
import type { StatusOptions } from "../client/options.ts";
import { isRockpoolError } from "../common/errors.ts";
import { orNull } from "../common/or_null.ts";
import { FuseError } from "./errno.ts";

/** How often a file may have moved again before its status comes. */
const MOVES_MAX = 100;

/** Null when it was removed or replaced, or lies in a directory that the user may not list. */
export async function statusById(
  files: FileSystem,
  id: bigint,
  options: StatusOptions = {},
): Promise<FileStatus | null> {
  for (let moves = 0; moves < MOVES_MAX; moves++) {
    const path = await orNull(files.pathOf(id));
    if (path === null) return null;
    const status = await orNull(files.getStatus(path, options));
    if (status?.id === id) return status;
  }
  throw new FuseError("ESTALE");
}

/** Whether a call may have failed because others changed what is at one of its paths. */
export function isOvertaken(error: unknown): boolean {
  const statuses = ["NOT_FOUND", "ABORTED", "ALREADY_EXISTS"] as const;
  return statuses.some((status) => isRockpoolError(error, status));
}

/**
 * Repeats a call as long as it fails because its files have moved.
 * @param locate finds the paths for the next attempt; false: they are the same
 */
export async function following<T>(
  call: () => Promise<T>,
  locate: () => Promise<boolean>,
): Promise<T> {
  for (;;)
    try {
      return await call();
    } catch (error) {
      // The masters refuse a path that leads through a file as invalid.
      const mayHaveMoved = isOvertaken(error) || isRockpoolError(error, "INVALID_ARGUMENT");
      if (!(mayHaveMoved && (await locate()))) throw error;
    }
}
