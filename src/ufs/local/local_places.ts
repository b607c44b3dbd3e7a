/**
 * Changes files in a folder that other programs use at the same time. Never replaces their files,
 * and never follows a link that they place out of the under store.
 * @module
 */
import { createHash } from "node:crypto";
import { type BigIntStats, constants, type Dirent, type Stats } from "node:fs";
import { basename, dirname, join, relative } from "node:path";
import { codeOf, RockpoolError } from "../../base/common/errors.ts";
import type { TreeEntry, TreeStore } from "../known_tree.ts";
import { type Confirm, nameTaken, TEMPORARY_PREFIX, type UfsMoving } from "../under_file_system.ts";
import { escaped, unescaped } from "./escaped_names.ts";
import { type HeldNames, holdFolder, O_PATH, synced } from "./held_folder.ts";
import { leadsNowhere, nullIfNowhere, translated } from "./local_errors.ts";
import {
  link,
  lstat,
  open,
  readdir,
  readlink,
  realpath,
  rename,
  rmdir,
  stat,
  unlink,
} from "./local_fs.ts";
import { meetsCondition } from "./local_inodes.ts";
import { dropHiddenName, dropOldName, exactStats, isSameFile } from "./local_old_name.ts";
import type { StepCheck, Steps } from "./lost_calls.ts";

/** Errors of file systems that have no hard links, or allow only the owner to make them. */
const NO_LINKS = /^(EPERM|EOPNOTSUPP|ENOTSUP|ENOSYS|EMLINK)$/;
/** Errors of a folder that keeps its names. */
const NAME_STAYS = /^(EPERM|EACCES)$/;
const STICKY = 0o1000;
/** Marks a claim from its creation until it has its time. */
const CLAIM_MODE = 0o200;
const CLAIM_TIME_MAX_MS = Date.UTC(1998, 0);

type Move = Steps & Pick<UfsMoving, "isFirst">;

export function isInside(root: string, path: string): boolean {
  return root === "/" || path === root || path.startsWith(`${root}/`);
}

/**
 * Has an NFS client ask its server for the names in a folder again: for a while it trusts what it
 * knows of them. Opening the folder does that.
 */
export async function lookAnew(folder: string): Promise<void> {
  const handle = await open(folder, constants.O_RDONLY | constants.O_DIRECTORY).catch(() => null);
  if (handle !== null) await handle.close();
  else if (dirname(folder) !== folder) await lookAnew(dirname(folder));
}

export function leadsOut(root: string, path: string): RockpoolError {
  return new RockpoolError(
    "PERMISSION_DENIED",
    `${path} leads out of the under store ${root} by a symbolic link`,
    "Replace the link by what it points to",
  );
}

type Change = (itself: string, before: Stats) => Promise<void>;

/**
 * Changes the file that a path leads to, if it is inside the root. Other programs may change a link
 * at any moment, so the file is opened first, and then checked and changed through that handle (on
 * Linux).
 * @param change gets another path to the same file
 */
export async function changeInside(
  root: string,
  path: string,
  change: Change,
  check: StepCheck,
): Promise<void> {
  const checked: Change = (itself, before) => {
    check();
    return change(itself, before);
  };
  const realRoot = await realpath(root);
  if (process.platform !== "linux") {
    const target = await realpath(path);
    if (!isInside(realRoot, target)) throw leadsOut(root, path);
    return changeDurably(target, checked);
  }
  const handle = await open(path, O_PATH);
  try {
    const itself = `/proc/self/fd/${handle.fd}`;
    if (isInside(realRoot, await readlink(itself))) return await changeDurably(itself, checked);
    // A handle also follows a file that is moved out of the root, or with it.
    if (!isInside(realRoot, await realpath(path))) throw leadsOut(root, path);
    throw new RockpoolError(
      "UNAVAILABLE",
      `${path} was moved in the under store while it was changed`,
      "It is tried again",
    );
  } finally {
    await handle.close();
  }
}

/** Syncs a mode or owner that has changed, unless the file may not be read before or after. */
async function changeDurably(path: string, change: Change): Promise<void> {
  const before = await stat(path);
  if (!before.isFile() && !before.isDirectory()) return change(path, before);
  const tryOpen = () => open(path, constants.O_RDONLY | constants.O_NONBLOCK).catch(() => null);
  let file = await tryOpen();
  try {
    await change(path, before);
    file ??= await tryOpen();
    if (file === null) return;
    const { mode, uid, gid } = await file.stat();
    if (mode !== before.mode || uid !== before.uid || gid !== before.gid) await synced(file);
  } finally {
    await file?.close();
  }
}

/** Makes new names in a folder durable. */
export async function syncFolder(path: string): Promise<void> {
  const folder = await holdFolder(path);
  try {
    await folder.sync();
  } finally {
    folder.close();
  }
}

/** Renames a file, and replaces an existing one. */
export async function moveOver(from: string, to: string, move: Steps): Promise<void> {
  const source = await exactStats(from);
  // Between two hard links of one file, rename(2) does nothing.
  if (source.nlink > 1n && isSameFile(source, await exactStats(to).catch(nullIfNowhere)))
    return moveToFree(from, to, move);
  await move.confirm?.();
  move.check();
  await rename(from, to);
}

/**
 * Renames a file, without replacing an existing one.
 * @throws RockpoolError ALREADY_EXISTS; other errors of the file system as they are
 */
export async function moveToFree(from: string, to: string, move: Move): Promise<void> {
  const { check, confirm } = move;
  // Nobody else writes to the name of a temporary file.
  const moved = basename(from).startsWith(TEMPORARY_PREFIX) ? null : await exactStats(from);
  if (moved !== null && (await wouldLinkStay(moved, to))) return moveToClaimed(from, to, move);
  let isLinked = true;
  await confirm?.();
  check();
  try {
    await link(from, to);
  } catch (error) {
    isLinked = false;
    if (NO_LINKS.test(codeOf(error))) return moveToClaimed(from, to, move);
    if (codeOf(error) !== "EEXIST") throw error;
    // An earlier call may have been cut off after `link`: then both names are the same file.
    const [source, there] = await Promise.all([exactStats(from), exactStats(to)]);
    if (!isSameFile(source, there)) {
      // Or after it has reserved the name: link(2) reports a taken name before other errors.
      if (await isClaim(from, to, move)) return moveToClaimed(from, to, move);
      throw nameTaken(to);
    }
    if (source.nlink === 1n || (await isOneEntry(from, to))) return;
  }
  if (moved === null) {
    await confirm?.();
    check();
    return dropHiddenName(from);
  }
  try {
    await dropOldName(from, to, moved, move);
  } catch (error) {
    const isUndone = isLinked && NAME_STAYS.test(codeOf(error));
    // With both names, a write to the new one would change the file that has not moved.
    if (isUndone && isSameFile(moved, await exactStats(from).catch(nullIfNowhere)))
      await dropOldName(to, from, moved, { check }).catch(nullIfNowhere);
    throw error;
  }
}

/** In a sticky folder, a link to a file of another owner can be made, but not removed. */
async function wouldLinkStay(file: BigIntStats, to: string): Promise<boolean> {
  const user = process.geteuid?.() ?? 0;
  if (user === 0 || Number(file.uid) === user) return false;
  const { mode, uid } = await stat(dirname(to));
  return (mode & STICKY) !== 0 && uid !== user && !(await isTaken(to));
}

/** Whether a path exists. A link without a target counts, too. */
export async function isTaken(path: string): Promise<boolean> {
  return (await lstat(path).catch(nullIfNowhere)) !== null;
}

/** Moves a folder. One that appears at the target meanwhile is replaced only if it is empty. */
export async function moveFolder(source: string, target: string, move: Steps): Promise<void> {
  if (await isTaken(target)) throw nameTaken(target);
  await move.confirm?.();
  move.check();
  try {
    await rename(source, target);
  } catch (error) {
    if (/^(ENOTEMPTY|EEXIST|ENOTDIR)$/.test(codeOf(error))) throw nameTaken(target);
    throw error;
  }
}

/** Whether two paths lead to the same entry of one folder, by a link to the folder. */
async function isOneEntry(from: string, to: string): Promise<boolean> {
  if (basename(from) !== basename(to)) return false;
  const [source, target] = await Promise.all([realpath(dirname(from)), realpath(dirname(to))]);
  return source === target;
}

/**
 * The real path behind a link. Null when that is outside the root, or when the link closes a loop
 * on a way that has passed a link already, so that every walk through a tree ends.
 */
export async function shownTarget(root: string, path: string): Promise<string | null> {
  const [realRoot, target] = await Promise.all([realpath(root), realpath(path)]);
  if (!isInside(realRoot, target)) return null;
  const way = relative(root, dirname(path));
  if ((await realpath(dirname(path))) === join(realRoot, way)) return target;
  for (let at = way; at !== "."; at = dirname(at))
    if ((await realpath(join(root, at))) === target) return null;
  return target === realRoot ? null : target;
}

export async function holdsLink(tree: TreeStore, directory: string): Promise<boolean> {
  for (const { name, kind } of (await tree.entries(directory)) ?? []) {
    if (kind === "link") return true;
    if (kind === "directory" && (await holdsLink(tree, join(directory, name)))) return true;
  }
  return false;
}

/** Whether a link ends at the file that has a name, which is no link itself. */
export async function leadsTo(alias: string, path: string): Promise<boolean> {
  const end = await realpath(alias).catch(nullIfNowhere);
  return end === join(await realpath(dirname(path)), basename(path));
}

/**
 * Reserves the name with an empty file, then renames over it. For file systems without hard links.
 */
export async function moveToClaimed(from: string, to: string, move: Move): Promise<void> {
  const { check, confirm } = move;
  await confirm?.();
  check();
  await claim(from, to, move);
  await confirm?.();
  check();
  try {
    await rename(from, to);
  } catch (error) {
    await releaseClaim(from, to, move);
    throw error;
  }
}

/**
 * Removes the claim of a failed move, if there is one.
 * @throws RockpoolError UNAVAILABLE while it stays: it would pass for a file, so the move is
 * retried
 */
export async function releaseClaim(from: string, to: string, move: Move): Promise<void> {
  if (!(await isClaim(from, to, move).catch(nullIfNowhere))) return;
  await move.confirm?.(); // the next leader may have moved the file over the claim
  move.check();
  try {
    await unlink(to).catch(nullIfNowhere);
  } catch (error) {
    const { message, remedy } = translated(error, "remove the placeholder", to);
    throw new RockpoolError("UNAVAILABLE", message, remedy, { cause: error });
  }
}

/** Whether a file is still as `claim` makes it: others may write to it by its name. */
async function isClaim(from: string, to: string, { isFirst }: Partial<Move>): Promise<boolean> {
  const { size, mtimeMs, mode } = await lstat(to);
  const isUndated = mode === (constants.S_IFREG | CLAIM_MODE) && mtimeMs > CLAIM_TIME_MAX_MS;
  return size === 0 && ((isUndated && isFirst === false) || mtimeMs === claimTimeMs(from));
}

/**
 * Makes an empty file at `to`. Its time of modification tells for which file it was made, so that a
 * move that was cut off here can be repeated.
 * @throws RockpoolError ALREADY_EXISTS when another file is there
 */
export async function claim(from: string, to: string, move: Partial<Move> = {}): Promise<void> {
  const timeMs = claimTimeMs(from);
  try {
    const handle = await open(to, "wx", CLAIM_MODE);
    try {
      await handle.utimes(timeMs / 1000, timeMs / 1000);
    } finally {
      await handle.close();
    }
  } catch (error) {
    if (codeOf(error) !== "EEXIST") throw error;
    if (!(await isClaim(from, to, move))) throw nameTaken(to);
  }
}

/** A time between 1980 and 1997, in steps of two seconds: FAT keeps no others. */
function claimTimeMs(from: string): number {
  const number = createHash("sha256").update(from).digest().readUInt32BE() % 2 ** 28;
  return Date.UTC(1980, 0, 2) + number * 2000;
}

function kindOf(entry: Dirent<Buffer>): TreeEntry["kind"] {
  if (!unescaped(escaped(entry.name)).equals(entry.name)) return "other";
  if (entry.isDirectory()) return "directory";
  if (entry.isSymbolicLink()) return "link";
  return entry.isFile() ? "file" : "other";
}

export const localTree = (names: HeldNames, check: StepCheck, confirm?: Confirm): TreeStore => ({
  async entries(path) {
    try {
      const entries = await readdir(path, { withFileTypes: true, encoding: "buffer" });
      return entries.map((entry) => ({ name: escaped(entry.name), kind: kindOf(entry) }));
    } catch (error) {
      if (leadsNowhere(error)) return null;
      throw error;
    }
  },
  async removeFile(path, condition) {
    const isGone = await names.at(unescaped(path), async (held) => {
      if (condition !== undefined) {
        const stats = await lstat(held).catch(nullIfNowhere);
        // A link has no bytes to lose.
        if (stats?.isFile() && !(await meetsCondition(held, stats, condition))) return false;
      }
      await confirm?.();
      check();
      await unlink(held).catch(nullIfNowhere);
      return true;
    });
    return isGone ?? true;
  },
  async removeEmpty(path) {
    await confirm?.();
    check();
    try {
      await rmdir(path);
      return true;
    } catch (error) {
      if (codeOf(error) === "ENOTEMPTY" || codeOf(error) === "EEXIST") return false;
      if (leadsNowhere(error)) return true;
      throw error;
    }
  },
});
