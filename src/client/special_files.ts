/**
 * Paths that are listed as files but have no content: FIFOs, sockets, devices, and symbolic links
 * that lead to no readable file. Commands on trees must not fail at them.
 * @module
 */
import { ignoring } from "../base/common/errors.ts";
import type { FileStatus } from "./file_status.ts";
import type { FileSystem } from "./file_system.ts";

export async function lacksContent(files: FileSystem, status: FileStatus): Promise<boolean> {
  if (status.type === "file" || status.isDirectory) return false;
  // A link that leads to no file has the length of its text.
  if (status.lengthBytes > (status.linkTarget?.length ?? 0)) return false;
  const opened = files.getStatus(status.path, { accessBits: 4 });
  return (await opened.catch(ignoring("FAILED_PRECONDITION", "NOT_FOUND"))) === null;
}

/** Copies a symbolic link as a link. It replaces no directory. */
export async function copyLink(
  files: FileSystem,
  target: Uint8Array,
  path: string,
  isOverwrite: boolean,
): Promise<void> {
  const there = isOverwrite ? await files.getStatus(path).catch(ignoring("NOT_FOUND")) : null;
  if (there?.isDirectory === false) await files.delete(path);
  await files.posix.symlink(target, path);
}
