/**
 * Keeps a file that its program could not finish from passing for complete.
 *
 * If a crash has lost some of a file's first content, it gets the empty extended attribute
 * `rockpool.unfinished`. The masters drop that with the next change of its bytes.
 * @module
 */

import { RockpoolError } from "../../../base/common/errors.ts";
import { NAME_BYTES_MAX } from "../../../base/common/limits.ts";
import { childOf, nameOf, type Path, parentOf } from "../../../base/common/path.ts";
import type { FileStatus } from "../../../client/file_status.ts";
import { FuseError } from "../kernel/errno.ts";

const UNFINISHED = "rockpool.unfinished";
export const UNFINISHED_XATTR = new Map([[UNFINISHED, new Uint8Array()]]);

export const isMarkedUnfinished = ({ xattr }: FileStatus): boolean => xattr.has(UNFINISHED);

/** @throws FuseError EIO */
export function requireFinished(file: FileStatus): void {
  if (!isMarkedUnfinished(file)) return;
  const message = `${file.path} lacks writes that were lost in a crash of its mount`;
  const remedy = "Write or remove it. `rockpool fs mv` moves it as it is";
  throw new FuseError("EIO", new RockpoolError("DATA_LOSS", message, remedy));
}

/** The name is cut by whole characters, so that the ending fits. */
export function unfinishedPath(path: Path, number: number): Path {
  const ending = `.unfinished-${number}`;
  const { read } = new TextEncoder().encodeInto(
    nameOf(path),
    new Uint8Array(NAME_BYTES_MAX - ending.length),
  );
  return childOf(parentOf(path), nameOf(path).slice(0, read) + ending);
}
