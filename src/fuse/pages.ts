/**
 * Fetches the children of a directory in pages. The masters list by path, and others may move the
 * directory between two pages: the listing follows it by its id.
 * @module
 */
import type { FileStatus } from "../client/file_status.ts";
import type { FileSystem } from "../client/file_system.ts";
import { orNull } from "../common/or_null.ts";
import { FuseError } from "./errno.ts";
import type { Places } from "./places.ts";

/** The masters send so many names at once. */
export const PAGE_NAMES = 1000;
/** How often the directory may have moved again before its page comes. */
const MOVES_MAX = 20;

type Directory = {
  readonly path: string;
  readonly id: bigint;
  /** Whether earlier pages are of that id. Otherwise any directory at the path will do. */
  readonly isBegun: boolean;
};
/** Older masters tell no id. */
export type Names = { readonly statuses: readonly FileStatus[]; readonly directoryId?: bigint };

async function pageAt(files: FileSystem, path: string, after: string): Promise<Names> {
  const page: { statuses: FileStatus[]; directoryId?: bigint } = { statuses: [] };
  const onDirectory = (id: bigint) => {
    page.directoryId = id;
  };
  for await (const some of files.listPages(path, { startAfter: after, onDirectory })) {
    page.statuses.push(...some);
    if (page.statuses.length >= PAGE_NAMES) break;
  }
  return page;
}

/**
 * @param after the name before the page; "" for the first
 * @throws FuseError ENOENT, which readdir(3) takes for the end, only for the first page of a
 * removed directory; ESTALE for a later one
 */
export async function pageOf(
  { files, places }: { readonly files: FileSystem; readonly places: Pick<Places, "byId"> },
  { id, path: first, isBegun }: Directory,
  after: string,
): Promise<Names> {
  for (let path = first, moves = 0; moves < MOVES_MAX; moves++) {
    const page = await orNull(pageAt(files, path, after));
    const isFile = page?.statuses[0]?.path === path;
    if (page !== null && !isFile && (!isBegun || (page.directoryId ?? id) === id)) return page;
    const now = await places.byId(files, id, { syncIntervalMs: -1 });
    if (now === null) throw new FuseError(after === "" ? "ENOENT" : "ESTALE");
    path = now.path;
  }
  throw new FuseError("ESTALE");
}
