/**
 * Keeps a file that its program could not finish from passing for complete.
 * @module
 */

import type { FileStatus } from "../../client/file_status.ts";
import type { FileSystem } from "../../client/file_system.ts";
import { NAME_BYTES_MAX } from "../../common/limits.ts";
import { mark } from "../../common/marks.ts";
import { childOf, nameOf, type Path, parentOf } from "../../common/path.ts";

/** The name is cut by whole characters, so that the ending fits. */
export function unfinishedPath(path: Path, number: number): Path {
  const ending = `.unfinished-${number}`;
  const { read } = new TextEncoder().encodeInto(
    nameOf(path),
    new Uint8Array(NAME_BYTES_MAX - ending.length),
  );
  return childOf(parentOf(path), nameOf(path).slice(0, read) + ending);
}

/** Renames this version of a file, or removes it if it has no committed bytes. */
export function withdraw(files: FileSystem, path: Path, file: FileStatus): Promise<void> {
  if (!file.isCompleted) return files.removeIncomplete(file);
  const ifUnchanged = { path, id: file.id, revision: file.revision };
  if (file.lengthBytes === 0) return files.delete(path, { ifUnchanged, isUnchecked: true });
  mark("recovery.fileSetAside");
  return files.rename(path, unfinishedPath(path, Date.now()), { ifUnchanged });
}
