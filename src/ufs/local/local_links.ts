/**
 * Keeps deletes from passing a symbolic link of a local store. The namespace shows a link as its
 * target, so a program that removes a tree file by file would empty another one.
 * @module
 */
import { realpath } from "node:fs/promises";
import { basename, dirname, join, relative } from "node:path";
import { RockpoolError } from "../../base/common/errors.ts";
import { TEMPORARY_PREFIX } from "../under_file_system.ts";
import { nullIfNowhere } from "./local_errors.ts";

/** The root itself may be a link. @throws RockpoolError PERMISSION_DENIED */
export async function requireNoLinkAbove(root: string, path: string): Promise<void> {
  const folder = dirname(path);
  if (folder === root || path.includes(`/${TEMPORARY_PREFIX}`)) return;
  const resolved = (one: string) => realpath(one).catch(nullIfNowhere);
  const [realRoot, realFolder] = await Promise.all([resolved(root), resolved(folder)]);
  if (realRoot === null || realFolder === null) return;
  if (realFolder === join(realRoot, relative(root, folder))) return;
  throw new RockpoolError(
    "PERMISSION_DENIED",
    `Cannot delete ${path}: a symbolic link of the under store leads to it, and it is ${join(realFolder, basename(path))}`,
    "Delete it by that name, or remove the link alone with `rockpool fs rm -R`",
  );
}
