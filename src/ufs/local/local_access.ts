/**
 * The permissions that a file really gives, if folders that the namespace does not show lie on the
 * way to it: those above the store's root, and those between a symbolic link and its target.
 * @module
 */

import type { Stats } from "node:fs";
import { dirname } from "node:path";
import { STICKY } from "../../base/common/posix.ts";
import { stat } from "./local_fs.ts";
import { isInside } from "./local_places.ts";

const GROUP = 0o070;
const OTHERS = 0o007;
const GROUP_PASSES = 0o010;
const ALL_PASS = 0o011;

type Rights = Pick<Stats, "mode" | "gid">;

/** See `UfsStatus.mode`. */
export function modeOf(stats: Stats): number {
  return stats.mode & (stats.isDirectory() ? STICKY | 0o777 : 0o777);
}

/**
 * The bits of a file for a class of users of whom a folder stops some. Those of the owner stay, who
 * could set them again.
 */
function bitsClosedBy(folder: Rights, file: Rights): number {
  if ((folder.mode & ALL_PASS) === ALL_PASS) return 0;
  return folder.gid === file.gid && (folder.mode & GROUP_PASSES) !== 0 ? OTHERS : GROUP | OTHERS;
}

/**
 * @param path has no symbolic links
 * @param reached a folder without links that the user has passed, as well as those above it
 * @returns the bits that the folders above the path take from the file there
 */
export async function closedBits(path: string, file: Rights, reached = "/"): Promise<number> {
  let closed = 0;
  for (let at = dirname(path); !isInside(at, reached); at = dirname(at))
    closed |= bitsClosedBy(await stat(at), file);
  return closed;
}
