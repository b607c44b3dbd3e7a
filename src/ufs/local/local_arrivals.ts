/**
 * Finds what has come into a local tree since a given time.
 *
 * `mv`, `cp -p`, rsync and tar keep the time of modification. The time of the inode's last change
 * cannot be set, but also moves with a new mode, owner or number of links.
 * @module
 */
import type { Stats } from "node:fs";
import { basename } from "node:path";
import { TEMPORARY_PREFIX } from "../under_file_system.ts";
import { escaped, unescaped } from "./escaped_names.ts";
import { nullIfNowhere } from "./local_errors.ts";
import { lstat, readdir } from "./local_fs.ts";
import type { StepCheck } from "./lost_calls.ts";

const AT_ONCE = 8;
const SLASH = Buffer.from("/");

function hasArrived(path: Buffer, stats: Stats, sinceMs: number): boolean {
  if (Math.trunc(stats.ctimeMs) <= sinceMs) return false;
  // A removal in a folder sets both of its times, and a move of the folder only one.
  if (stats.isDirectory()) return stats.ctimeMs !== stats.mtimeMs;
  return stats.isFile() && !basename(path.toString()).startsWith(TEMPORARY_PREFIX);
}

/** Follows no links. @returns a file or folder at or below `top`; null when there is none */
export async function findArrived(
  top: string,
  sinceMs: number,
  check: StepCheck,
): Promise<string | null> {
  // Names need not be UTF-8.
  const folders: Buffer[] = [];
  let found: string | null = null;
  const lookAt = async (path: Buffer) => {
    check();
    const stats = await lstat(path).catch(nullIfNowhere);
    if (stats === null) return;
    if (hasArrived(path, stats, sinceMs)) found = escaped(path);
    else if (stats.isDirectory()) folders.push(path);
  };
  await lookAt(unescaped(top));
  for (let at = folders.pop(); at !== undefined && found === null; at = folders.pop()) {
    const folder = at;
    const names = (await readdir(folder, "buffer").catch(nullIfNowhere)) ?? [];
    const lookAtName = (name: Buffer) => lookAt(Buffer.concat([folder, SLASH, name]));
    while (names.length > 0 && found === null)
      await Promise.all(names.splice(-AT_ONCE).map(lookAtName));
  }
  return found;
}
