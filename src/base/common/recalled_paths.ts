/**
 * The paths by which a leader recalls the pages of a directory. A recall includes all below its
 * path, and no file is named ".". Pure.
 *
 *     DIRECTORY/.         all pages
 *     DIRECTORY/./NAME    the row of one child, but nothing within that child
 *     DIRECTORY/./.       the listing: the pages no longer show all children as they are
 * @module
 */
import { childOf, type Path, ROOT_PATH } from "./path.ts";

/** In place of a child's name. */
export const LISTING = ".";

export const pagesOf = (directory: Path): Path => childOf(directory, ".");

/** The recall of all pages that includes that of a row or listing; null for other recalls. */
export function pagesAbove(recalled: string): string | null {
  const at = recalled.indexOf("/./");
  return at < 0 ? null : recalled.slice(0, at + "/.".length);
}

/** The file or directory that a recall is about. */
export const subjectOf = (recalled: Path): Path =>
  (recalled.replace(/\/\.(?=\/|$)/g, "") as Path) || ROOT_PATH;
