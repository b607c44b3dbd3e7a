/**
 * Makes durable what a call that was cut off has left at a local path.
 * @module
 */
import { constants } from "node:fs";
import { dirname } from "node:path";
import { codeOf, RockpoolError } from "../../base/common/errors.ts";
import type { UfsSyncing } from "../under_file_system.ts";
import { isSyncNotOffered } from "./held_folder.ts";
import { leadsNowhere, nullIfNowhere } from "./local_errors.ts";
import { open, realpath, stat } from "./local_fs.ts";
import { giveNameBack } from "./local_old_name.ts";
import { isInside } from "./local_places.ts";
import type { StepCheck } from "./lost_calls.ts";

/** Syncs a file or folder, if its file system allows that. @returns false when it is missing */
async function syncIfThere(path: string, flags: number): Promise<boolean> {
  try {
    const handle = await open(path, constants.O_RDONLY | flags);
    await handle.sync().finally(() => handle.close());
    return true;
  } catch (error) {
    if (leadsNowhere(error)) return false;
    if (isSyncNotOffered(error) || /^(EACCES|EPERM)$/.test(codeOf(error))) return true;
    // EROFS is no refusal here: a file system that has lost its disk may answer so.
    throw new RockpoolError(
      "UNAVAILABLE",
      `Cannot sync ${path} in the under store: ${codeOf(error)}`,
      "It is tried again; check the under store",
      { cause: error },
    );
  }
}

/** Syncs the file or folder that a path leads to, if it is inside the root. */
async function syncTarget(root: string, path: string): Promise<void> {
  const target = await realpath(path);
  if (!isInside(await realpath(root), target)) return;
  const stats = await stat(target);
  if (stats.isFile() || stats.isDirectory()) await syncIfThere(target, constants.O_NONBLOCK);
}

/**
 * Syncs what is at a path, the nearest folder above it, and the name of that folder. A file that a
 * rename has left aside gets its name back first, so that the rename can be repeated.
 */
export async function syncPlace(
  root: string,
  path: string,
  how: UfsSyncing,
  check: StepCheck,
): Promise<void> {
  if (how.isNameOnly !== true) await syncTarget(root, path).catch(nullIfNowhere);
  else if (path !== root) await giveNameBack(path, check).catch(nullIfNowhere);
  let folder = dirname(path);
  while (!(await syncIfThere(folder, constants.O_DIRECTORY)) && folder !== "/")
    folder = dirname(folder);
  // `makeFolders` syncs each level before it makes the next, so only the last can be unsynced.
  const above = dirname(folder);
  const isMountPoint = (await stat(folder)).dev !== (await stat(above)).dev;
  if (!isMountPoint) await syncIfThere(above, constants.O_DIRECTORY);
}
