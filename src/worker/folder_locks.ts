/**
 * Keeps a folder of blocks from being used twice, by two workers or under two names. One user would
 * take the blocks of the other for extra copies, and remove them.
 * @module
 */
import { mkdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { isRockpoolError, messageOf, RockpoolError } from "../base/common/errors.ts";
import { lockFolderAt } from "../base/world/folder_lock.ts";
import { NOTES_LOCK, TEMPORARIES_FOLDER } from "../ufs/temporary_files.ts";

/** Null when the disk fails, is full, or lacks the file. */
function ifPossible<T>(work: () => T): T | null {
  try {
    return work();
  } catch (error) {
    const isOfDisk = isRockpoolError(error)
      ? error.status === "RESOURCE_EXHAUSTED"
      : error instanceof Error && "code" in error;
    if (!isOfDisk) throw error;
    return null;
  }
}

/** The same for all names of a folder, such as links and bind mounts. */
function identityOf(folder: string): string {
  const stats = ifPossible(() => statSync(folder, { bigint: true }));
  return stats === null ? folder : `${stats.dev} ${stats.ino}`;
}

/** @throws RockpoolError INVALID_ARGUMENT when two paths name one folder */
function requireDistinct(folders: readonly string[]): void {
  const identities = folders.map(identityOf);
  for (const [at, identity] of identities.entries()) {
    const first = identities.indexOf(identity);
    if (first < at)
      throw new RockpoolError(
        "INVALID_ARGUMENT",
        `${folders[first]} and ${folders[at]} are the same folder`,
        "Name each directory once in alluxio.worker.tieredstore.levelN.dirs.path",
      );
  }
}

/**
 * @param gone contents of locks whose processes are known to have ended; gets this one's
 * @returns null when this process has the lock already, as the daemon has that of its notes
 */
function lock(folder: string, gone: Set<string>): (() => void) | null {
  const notes = join(folder, TEMPORARIES_FOLDER);
  const path = join(notes, NOTES_LOCK);
  const holder = ifPossible(() => readFileSync(path, "utf8"));
  if (holder !== null && gone.has(holder)) rmSync(path, { force: true });
  ifPossible(() => mkdirSync(notes));
  const subject = `The cache in ${folder}`;
  try {
    return lockFolderAt(path, {
      subject,
      remedy: "Stop that worker, or give each worker folders of its own",
      onTakenOver: () => holder !== null && gone.add(holder),
    });
  } catch (error) {
    if (messageOf(error) === `${subject} is open in process ${process.pid}`) return null;
    throw error;
  }
}

/**
 * Locks a worker's folders. Passes over those that are missing, and disks that fail or are full.
 * @returns a function that unlocks them
 * @throws RockpoolError UNAVAILABLE when another process has one; INVALID_ARGUMENT when two paths
 * name one folder
 */
export function lockFolders(folders: readonly string[]): () => void {
  requireDistinct(folders);
  // Finding out that a process of another container has ended takes seconds, so it is done once.
  const gone = new Set<string>();
  const unlocks: ((() => void) | null)[] = [];
  const unlockAll = () => {
    for (const unlock of unlocks.splice(0)) if (unlock !== null) ifPossible(unlock);
  };
  try {
    for (const folder of folders) unlocks.push(ifPossible(() => lock(folder, gone)));
  } catch (error) {
    unlockAll();
    throw error;
  }
  return unlockAll;
}
