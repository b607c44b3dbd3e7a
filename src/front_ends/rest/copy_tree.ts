/**
 * Copies files and directories inside the cluster.
 * @module
 */

import { join, relative } from "node:path/posix";
import { RockpoolError } from "../../base/common/errors.ts";
import { isWithin, parsePath } from "../../base/common/path.ts";
import type { FileSystem } from "../../client/file_system.ts";
import { STAYS } from "../../client/options.ts";
import { copyLink, lacksContent } from "../../client/special_files.ts";
import { HIDDEN } from "../s3/names.ts";
import { writeWhole } from "./write_whole.ts";

export type CopyOptions = {
  readonly isRecursive: boolean;
  readonly isOverwrite: boolean;
  readonly signal: AbortSignal;
};

/** A copy of /a/b to /a writes what /a/b/b holds into its own source. */
async function refuseOverlap(files: FileSystem, from: string, to: string): Promise<void> {
  const [source, target] = [parsePath(from), parsePath(to)];
  if (!isWithin(target, source)) return;
  const landing = join(source, relative(target, source));
  if (!(await files.exists(landing))) return;
  throw new RockpoolError(
    "INVALID_ARGUMENT",
    `The copy of ${landing} would overwrite the source ${from}`,
    "Move the source out of the target first",
  );
}

/** @throws RockpoolError ALREADY_EXISTS; INVALID_ARGUMENT for a copy onto or below itself */
export async function copyTree(
  files: FileSystem,
  from: string,
  to: string,
  options: CopyOptions,
): Promise<void> {
  const source = await files.getStatus(from);
  if (!source.isDirectory) {
    const { isOverwrite, signal } = options;
    // Its cached bytes would replace what others have written into the under store since.
    if (isOverwrite && parsePath(from) === parsePath(to))
      throw new RockpoolError(
        "INVALID_ARGUMENT",
        `Cannot copy ${from} onto itself`,
        "Choose another place for the copy",
      );
    if (source.linkTarget !== null && (await lacksContent(files, source)))
      return copyLink(files, source.linkTarget, to, isOverwrite);
    const file = await files.openFile(from);
    await writeWhole(files, to, file.chunks({ signal }), { isOverwrite, signal });
    return;
  }
  if (!options.isRecursive)
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      `${from} is a directory`,
      "Copy it with recursive=true",
    );
  if (isWithin(parsePath(from), parsePath(to)))
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      `${to} is inside ${from}`,
      "Choose another place for the copy",
    );
  if (options.isOverwrite) await refuseOverlap(files, from, to);
  await files.createDirectory(to, { ...STAYS, allowExists: true, mode: source.mode });
  for await (const child of files.listStatus(from))
    if (!child.name.startsWith(HIDDEN))
      await copyTree(files, child.path, `${to}/${child.name}`, options);
}
