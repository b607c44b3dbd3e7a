/**
 * Fetches the children of a directory in pages. The masters list by path, and others may move the
 * directory between two pages: the listing follows it by its id.
 * @module
 */
import type { FileStatus } from "../client/file_status.ts";
import type { FileSystem } from "../client/file_system.ts";
import { isRockpoolError } from "../common/errors.ts";
import { FuseError } from "./errno.ts";
import type { Places } from "./places.ts";

/** The masters send so many names at once. */
export const PAGE_NAMES = 1000;
/** How often the directory may have moved again before its page comes. */
const MOVES_MAX = 20;

type Directory = { readonly id: bigint; readonly path: string };

/** Null when the path leads to no directory. */
async function pageAt(files: FileSystem, path: string, after: string) {
  const statuses: FileStatus[] = [];
  try {
    for await (const some of files.listPages(path, { startAfter: after })) {
      statuses.push(...some);
      if (statuses.length >= PAGE_NAMES) break;
    }
  } catch (error) {
    if (isRockpoolError(error, "NOT_FOUND")) return null;
    throw error;
  }
  return statuses;
}

/**
 * @param after the name before the page; "" for the first
 * @throws FuseError ENOENT, which readdir(3) takes for the end, only for the first page of a
 * removed directory; ESTALE for a later one
 */
export async function pageOf(
  { files, places }: { readonly files: FileSystem; readonly places: Pick<Places, "byId"> },
  { id, path: first }: Directory,
  after: string,
): Promise<readonly FileStatus[]> {
  for (let path = first, moves = 0; moves < MOVES_MAX; moves++) {
    const statuses = await pageAt(files, path, after);
    if (statuses !== null && after === "") return statuses;
    const now = await places.byId(files, id, { syncIntervalMs: -1 });
    // A directory that is loaded from its store again has another id.
    if (statuses !== null && (now?.path ?? path) === path) return statuses;
    if (now === null) throw new FuseError(after === "" ? "ENOENT" : "ESTALE");
    path = now.path;
  }
  throw new FuseError("ESTALE");
}
