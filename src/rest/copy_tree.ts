/**
 * Copies files and directories inside the cluster.
 * @module
 */
import type { FileSystem } from "../client/file_system.ts";
import { RockpoolError } from "../common/errors.ts";
import { isWithin, parsePath } from "../common/path.ts";
import { writeWhole } from "./write_whole.ts";

export type CopyOptions = {
  readonly isRecursive: boolean;
  readonly isOverwrite: boolean;
  readonly signal: AbortSignal;
};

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
  await files.createDirectory(to, { allowExists: true, mode: source.mode });
  for await (const child of files.listStatus(from))
    await copyTree(files, child.path, `${to}/${child.name}`, options);
}
