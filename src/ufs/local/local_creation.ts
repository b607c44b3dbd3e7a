/**
 * Makes the file that a local one is until it is complete, and gives files and folders their
 * owners and modes.
 * @module
 */
import { randomUUID } from "node:crypto";
import { constants, fstatSync, type Stats } from "node:fs";
import { basename, dirname, join } from "node:path";
import { codeOf } from "../../base/common/errors.ts";
import type { TemporaryNotes } from "../temporary_files.ts";
import { TEMPORARY_PREFIX, type UfsCreateOptions } from "../under_file_system.ts";
import type { Accounts } from "./accounts.ts";
import type { HeldFolder } from "./held_folder.ts";
import { chmod, chown, type FileHandle, lstat, open } from "./local_fs.ts";
import { changeInside } from "./local_places.ts";
import type { UnfinishedFile } from "./local_writer.ts";
import type { StepCheck } from "./lost_calls.ts";

const NAME_BYTES_MAX = 255;
const FLAGS = constants.O_WRONLY | constants.O_CREAT | constants.O_EXCL | constants.O_NOFOLLOW;
const SET_GROUP = 0o2000;
const SET_GROUP_AND_STICKY = 0o3000;
const OTHERS_READ = 0o004;
/** For a file that not all may read, until it has its owner and group. */
const OWN_MODE = 0o600;

/** @param folder that of the path; it is closed when the file cannot be made */
export async function makeTemporary(
  folder: HeldFolder,
  path: string,
  mode: number,
  notes: TemporaryNotes | null,
  check: StepCheck,
): Promise<UnfinishedFile> {
  const name = basename(path);
  const key = randomUUID().slice(-12);
  const suffix = Buffer.from(name).length > NAME_BYTES_MAX - 32 ? "long" : name;
  const temporary = join(dirname(path), `${TEMPORARY_PREFIX}${key}.${suffix}`);
  const forget = () => notes?.forget(key);
  try {
    await notes?.note(key, temporary);
    const firstMode = (mode & OTHERS_READ) === 0 ? OWN_MODE : mode & 0o777;
    check();
    const handle = await open(temporary, FLAGS, firstMode);
    return { handle, temporary, folder, path, forget };
  } catch (error) {
    forget();
    folder.close();
    throw error;
  }
}

/** Gives a new file its mode and owner. The file system may have done so when it was made. */
async function describeFile(
  file: FileHandle,
  made: Stats,
  { mode, owner, group }: UfsCreateOptions,
  accounts: Accounts,
): Promise<void> {
  if ((made.mode & 0o777) !== mode) await file.chmod(mode);
  const give = async (uid: number, gid: number) => {
    if ((uid === -1 || uid === made.uid) && (gid === -1 || gid === made.gid)) return;
    await file.chown(uid, gid);
  };
  await accounts.give(give, owner, group);
}

/**
 * Gives a written file its mode and owner, makes it durable, and closes it.
 * @param isOnOwnDisk its inode is then in memory, and no server dates it when it is closed
 */
export async function sealFile(
  { handle, temporary }: Pick<UnfinishedFile, "handle" | "temporary">,
  rights: UfsCreateOptions,
  accounts: Accounts,
  isOnOwnDisk: boolean,
): Promise<Stats> {
  const made = isOnOwnDisk ? fstatSync(handle.fd) : await handle.stat();
  await describeFile(handle, made, rights, accounts);
  await handle.sync();
  if (!isOnOwnDisk) return handle.close().then(() => lstat(temporary));
  const sealed = fstatSync(handle.fd);
  handle.close().catch(() => undefined); // the sync has reported what it could
  return sealed;
}

/** Changes a mode. A folder keeps the bits that the namespace neither shows nor can set again. */
export function setRights(
  root: string,
  path: string,
  mode: number,
  check: StepCheck,
): Promise<void> {
  const change = (itself: string, before: Stats) =>
    chmod(itself, mode | (before.isDirectory() ? before.mode & SET_GROUP_AND_STICKY : 0));
  return changeInside(root, path, change, check);
}

/** Gives a new folder its owner, and then its mode, which ends the mark of an unfinished one. */
export async function describeFolder(
  root: string,
  path: string,
  { mode, owner, group }: UfsCreateOptions,
  accounts: Accounts,
  check: StepCheck,
): Promise<void> {
  const change = (itself: string, made: Stats) => chmod(itself, mode | (made.mode & SET_GROUP));
  const setMode = () => changeInside(root, path, change, check);
  const setOwner = (uid: number, gid: number) =>
    changeInside(root, path, (itself) => chown(itself, uid, gid), check);
  await accounts.give(setOwner, owner, group);
  try {
    await setMode();
  } catch (error) {
    if (codeOf(error) !== "EPERM") throw error;
    // With CAP_CHOWN and without CAP_FOWNER, a process can change the mode only of what it owns.
    await setOwner(process.geteuid?.() ?? -1, -1);
    await setMode();
    await accounts.give(setOwner, owner, group);
  }
}
