/**
 * The symbolic links of a local store. The namespace shows one that stays inside as its target.
 * @module
 */

import { basename, dirname, isAbsolute, join, relative, resolve } from "node:path";
import { RockpoolError } from "../../base/common/errors.ts";
import { TEMPORARY_PREFIX } from "../under_file_system.ts";
import { escaped, unescaped } from "./escaped_names.ts";
import { nullIfNowhere } from "./local_errors.ts";
import { readlink, realpath } from "./local_fs.ts";
import { isInside } from "./local_places.ts";

/** A relative link that leaves the store is made absolute, or it would lead into another mount. */
export async function linkTextOf(root: string, path: string): Promise<Uint8Array> {
  const bytes = await readlink(path, "buffer");
  const text = escaped(bytes);
  if (isAbsolute(text)) return bytes;
  const [realRoot, folder] = await Promise.all([realpath(root), realpath(dirname(path))]);
  const end = resolve(folder, text);
  return isInside(realRoot, end) ? bytes : unescaped(end);
}

/**
 * Keeps a program that removes a tree file by file from emptying another one. The root itself may
 * be a link.
 * @throws RockpoolError PERMISSION_DENIED
 */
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
