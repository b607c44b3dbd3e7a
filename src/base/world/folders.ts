/**
 * Creates and syncs folders.
 *
 * Node's recursive mkdir never returns in places such as /proc, where a folder exists but creating
 * a child fails with ENOENT. So each missing level is created separately.
 * @module
 */
import { chmodSync, closeSync, fsyncSync, mkdirSync, openSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { codeOf, messageOf, RockpoolError } from "../common/errors.ts";

/** Null when nothing is there. */
function kindOf(path: string): "folder" | "other" | null {
  try {
    return statSync(path).isDirectory() ? "folder" : "other";
  } catch (error) {
    if (codeOf(error) === "ENOENT") return null;
    if (codeOf(error) === "ENOTDIR") return null; // a file is in the way; it is found further up
    throw error;
  }
}

/** Explains why a folder cannot be created in `parent`. */
function reasonOf(error: unknown, parent: string): string {
  switch (codeOf(error)) {
    case "EACCES":
    case "EPERM":
      return `this user may not write in ${parent}`;
    case "ENOENT":
      return `nothing can be made in ${parent}`;
    case "ENOTDIR":
      return `${parent} is not a folder`;
    case "EROFS":
      return `${parent} is read-only`;
    case "ENOSPC":
    case "EDQUOT":
      return `${parent} has no room`;
    default:
      return messageOf(error);
  }
}

/**
 * Creates a folder and its missing parents.
 * @param what the thing that needs the folder, for the message: "the journal"
 * @param remedy advice for when it cannot be created: "Set … to a folder of yours"
 * @param mode of the folders that are created, less the umask
 * @returns the topmost folder that was created; null when it already existed
 * @throws RockpoolError UNAVAILABLE with path, reason and remedy
 */
export function makeFolder(
  path: string,
  what: string,
  remedy: string,
  mode = 0o777,
): string | null {
  const missing: string[] = [];
  let at = resolve(path);
  const refuse = (reason: string, cause?: unknown) =>
    new RockpoolError(
      "UNAVAILABLE",
      `Cannot make the folder ${path} of ${what}: ${reason}`,
      remedy,
      {
        cause,
      },
    );
  try {
    let kind = kindOf(at);
    while (kind === null) {
      missing.push(at);
      at = dirname(at);
      kind = kindOf(at);
    }
    if (kind === "other") throw refuse(`${at} is not a folder`);
    for (const folder of missing.toReversed()) {
      at = dirname(folder);
      makeOne(folder, mode);
    }
  } catch (error) {
    if (error instanceof RockpoolError) throw error;
    throw refuse(reasonOf(error, at), error);
  }
  return missing.at(-1) ?? null;
}

/** Creates one level. Another process may do so at the same moment. */
function makeOne(folder: string, mode: number): void {
  try {
    mkdirSync(folder, mode);
  } catch (error) {
    if (codeOf(error) !== "EEXIST" || kindOf(folder) !== "folder") throw error;
  }
}

/** Makes the names in a folder survive a power cut, where the folder can be synced. */
export function syncNames(folder: string): void {
  try {
    const descriptor = openSync(folder, "r");
    try {
      fsyncSync(descriptor);
    } finally {
      closeSync(descriptor);
    }
  } catch (error) {
    // A folder may be writable and not readable, and some file systems sync no folders.
    if (!["EACCES", "EINVAL", "ENOTSUP", "EPERM"].includes(codeOf(error))) throw error;
  }
}

/**
 * Closes a folder to the other accounts of this host. Its group keeps access only where the folder
 * belongs to another user, as a volume of Kubernetes does, whose mode this process cannot change.
 * @returns false when all accounts can still enter it
 */
export function makePrivate(folder: string): boolean {
  try {
    chmodSync(folder, 0o700);
  } catch (error) {
    if (!["EPERM", "ENOTSUP", "EROFS"].includes(codeOf(error))) throw error;
  }
  return (statSync(folder).mode & 0o001) === 0;
}
