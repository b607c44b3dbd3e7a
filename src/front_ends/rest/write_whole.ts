/**
 * Writes a file that appears whole or not at all, and replaces an older one at its end only.
 * @module
 */

import type { FileSystem } from "../../client/file_system.ts";
import { STAYS } from "../../client/options.ts";
import { publish } from "../s3/publish.ts";

const NO_ATTRIBUTES = new Map<string, Uint8Array>();

/** @throws RockpoolError; S3Error when a file or directory is in the way */
export async function writeWhole(
  files: FileSystem,
  path: string,
  source: AsyncIterable<Uint8Array>,
  options: { readonly isOverwrite: boolean; readonly signal: AbortSignal },
): Promise<void> {
  const parent = path.slice(0, path.lastIndexOf("/"));
  if (parent !== "") await files.createDirectory(parent, { ...STAYS, allowExists: true });
  const { isOverwrite, signal } = options;
  const xattr = () => NO_ATTRIBUTES;
  await publish(files, { path, root: parent, source, xattr, isNew: !isOverwrite, signal });
}
