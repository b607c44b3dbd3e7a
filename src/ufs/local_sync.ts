/**
 * Makes durable what a call that was cut off has left at a local path.
 * @module
 */
import { constants } from "node:fs";
import { lstat, open } from "node:fs/promises";
import { dirname } from "node:path";
import { codeOf, RockpoolError } from "../common/errors.ts";
import { synced } from "./held_folder.ts";
import { nullIfNowhere } from "./local_errors.ts";

/** Syncs a file or folder, unless it may not be read. @returns false when it is missing */
async function syncIfThere(path: string): Promise<boolean> {
  const handle = await open(path, constants.O_RDONLY | constants.O_NONBLOCK).catch((error) =>
    codeOf(error) === "EACCES" ? "unreadable" : nullIfNowhere(error),
  );
  if (typeof handle === "string" || handle === null) return handle !== null;
  try {
    await synced(handle);
    return true;
  } catch (error) {
    // EROFS is no refusal here: a file system that has lost its disk may answer so.
    throw new RockpoolError(
      "UNAVAILABLE",
      `Cannot sync ${path} in the under store: ${codeOf(error)}`,
      "It is tried again; check the under store",
      { cause: error },
    );
  } finally {
    await handle.close();
  }
}

/** Syncs what is at a path, and the nearest folder above it in the root. */
export async function syncPlace(root: string, path: string): Promise<void> {
  const stats = await lstat(path).catch(nullIfNowhere);
  if (stats?.isFile() || stats?.isDirectory()) await syncIfThere(path);
  for (let at = path; at !== root && at !== dirname(at); at = dirname(at))
    if (await syncIfThere(dirname(at))) return;
}
