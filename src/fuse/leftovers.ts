/**
 * Removes from the cluster what a killed mount has not finished. If full blocks of it are stored,
 * they stay under another name: a program may have written them long ago, and nobody takes them for
 * the whole file.
 * @module
 */
import type { FileStatus } from "../client/file_status.ts";
import type { FileSystem } from "../client/file_system.ts";
import type { UserClients } from "../client/user_clients.ts";
import { isRockpoolError, RockpoolError } from "../common/errors.ts";
import { orNull } from "../common/or_null.ts";
import { childOf, nameOf, parentOf, parsePath } from "../common/path.ts";
import { statusById } from "./by_id.ts";
import { COMPARED } from "./draft.ts";
import { unfinishedName } from "./hidden_files.ts";
import type { UnfinishedFile } from "./unfinished.ts";

/** Where a hidden file returns to: its directory may have moved. Null: nowhere. */
async function homeOf(files: FileSystem, { back, directoryId }: UnfinishedFile) {
  if (back === null) return null;
  const path = parsePath(back);
  const directory = directoryId === undefined ? null : await orNull(files.pathOf(directoryId));
  if (directory !== null) return childOf(parsePath(directory), nameOf(path));
  return (await files.exists(parentOf(path))) ? path : null;
}

/**
 * Removes what a worker has written to the under store for an incomplete file. The masters leave
 * it, since it may be of others; but nobody else uses a hidden name.
 */
async function removeFromStore(files: FileSystem, hiddenPath: string): Promise<void> {
  if ((await orNull(files.getStatus(hiddenPath, COMPARED))) !== null)
    await orNull(files.delete(hiddenPath));
}

/** Null: it is gone, or this user cannot find it. */
async function find(files: FileSystem, { id, hidden, back }: UnfinishedFile) {
  const status = await statusById(files, id);
  if (status !== null || hidden === null || back === null) return status;
  // Only those who may list its directory find a file by its id.
  const beside = childOf(parentOf(parsePath(back)), hidden);
  const named = await orNull(files.getStatus(beside)).catch((error: unknown) => {
    if (isRockpoolError(error, "INVALID_ARGUMENT")) return null; // the path leads through a file
    throw error;
  });
  return named?.id === id ? named : null;
}

async function finish(
  files: FileSystem,
  file: UnfinishedFile,
  status: FileStatus,
  onlyPutsBack: boolean,
): Promise<void> {
  const { id, hidden, back } = file;
  const { path, name, isCompleted } = status;
  // A file that was finished has its own name, or another mount has hidden it since.
  if (isCompleted ? name !== hidden : onlyPutsBack) return;
  const ifUnchanged = { path, id };
  if (!isCompleted) {
    const known = name === hidden ? back : path;
    const kept = known === null ? null : unfinishedName(nameOf(parsePath(known)), id);
    const place = kept === null ? null : childOf(parentOf(parsePath(path)), kept);
    const isKept = place !== null && (await files.completeAbandoned(status, place));
    if (!isKept) await files.delete(path, { ifUnchanged });
    if (name === hidden) await removeFromStore(files, path);
    return;
  }
  const home = await homeOf(files, file);
  const successor = home === null ? null : await orNull(files.getStatus(home));
  if (home !== null && successor === null)
    return files.rename(path, home, { persists: false, ifUnchanged });
  if (onlyPutsBack) return;
  if (successor?.isCompleted === false)
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `${path} is kept as the old version of ${home}, which is incomplete`,
      "If nobody is writing that file, remove it and start the mount again",
    );
  await files.delete(path, { ifUnchanged });
}

/**
 * @param ownUser runs the mount, and may do what a user can no longer do
 * @param onlyPutsBack removes nothing: a half-written file may still have the name
 */
export async function finishFile(
  clients: UserClients,
  ownUser: string,
  file: UnfinishedFile,
  { onlyPutsBack = false } = {},
): Promise<void> {
  const findAs = (user: string) => clients.use(user, (files) => find(files, file));
  const finishAs = (user: string, status: FileStatus) =>
    clients.use(user, (files) => finish(files, file, status, onlyPutsBack));
  try {
    let status = await findAs(file.user);
    if (file.user !== ownUser) status ??= await findAs(ownUser);
    if (status !== null) await finishAs(file.user, status);
  } catch (error) {
    const isUnknown = isRockpoolError(error, "UNAUTHENTICATED");
    if (!(isUnknown || isRockpoolError(error, "PERMISSION_DENIED"))) throw error;
    const status = await findAs(ownUser);
    if (status !== null) await finishAs(ownUser, status);
    else if (isUnknown) throw error; // a mount with another login may act for the user
  }
}
