/**
 * The lock of a folder with metadata. Commands that remove such a folder take it, too, and must not
 * load LMDB's native code for that.
 * @module
 */
import { join } from "node:path";
import { type LockWords, lockFolderAt, requireUnlockedAt } from "../world/folder_lock.ts";

export const LMDB_LOCK = "store.lock";

const wordsFor = (folder: string): LockWords => ({
  subject: `The metadata folder ${folder}`,
  remedy: "Stop that process, or point alluxio.master.metastore.dir of this one elsewhere",
});

/** @throws RockpoolError UNAVAILABLE when a live process has the store open */
export function lockLmdb(folder: string, onTakenOver: (pid: number) => void = () => {}) {
  return lockFolderAt(join(folder, LMDB_LOCK), { ...wordsFor(folder), onTakenOver });
}

/** Throws as `lockLmdb`, but needs no room on the disk, and keeps nobody out. */
export function requireUnlockedLmdb(folder: string): void {
  requireUnlockedAt(join(folder, LMDB_LOCK), wordsFor(folder));
}
