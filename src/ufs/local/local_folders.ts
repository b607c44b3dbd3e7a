/**
 * Makes and removes trees of local folders, step by step.
 * @module
 */
import type { Stats } from "node:fs";
import { dirname, join, relative } from "node:path";
import { codeOf } from "../../base/common/errors.ts";
import type { UfsConfirming } from "../under_file_system.ts";
import { HeldNames, holdFolder } from "./held_folder.ts";
import { leadsNowhere, nullIfNowhere } from "./local_errors.ts";
import { lstat, mkdir, readdir, rmdir, stat, unlink } from "./local_fs.ts";
import { syncFolder } from "./local_places.ts";
import type { StepCheck, Steps } from "./lost_calls.ts";

/** Calls at a time for one tree. */
const REMOVED_AT_ONCE = 8;
/** How often a folder is emptied while others put files into it. */
const SWEEPS_MAX = 3;
const ALL_RIGHTS = 0o777;
const SLASH = Buffer.from("/");

/**
 * Mode of a new folder until it has its owner. Others have no use for the sticky bit on a folder
 * that is closed, so it marks those whose making was cut off.
 */
export const UNFINISHED_MODE = 0o1700;

export const isUnfinished = ({ mode }: Stats): boolean => (mode & 0o1777) === UNFINISHED_MODE;

async function kindOf(path: string): Promise<"folder" | "other" | "nothing"> {
  try {
    return (await stat(path)).isDirectory() ? "folder" : "other";
  } catch (error) {
    if (codeOf(error) === "ENOENT" || codeOf(error) === "ENOTDIR") return "nothing";
    throw error;
  }
}

export type Making = UfsConfirming & {
  /** Mode of the last folder, before the umask. */
  readonly mode?: number;
};

/**
 * Makes a folder and its missing parents, each level once (world/folders.ts explains why). They are
 * durable on return. Does not use that module's function, which is synchronous: a store that hangs
 * would block the whole process.
 * @param approve gets the missing folders before any is made, and may throw
 */
export async function makeFolders(
  path: string,
  check: StepCheck,
  approve?: (missing: readonly string[]) => Promise<void>,
  { confirm, mode = ALL_RIGHTS }: Making = {},
): Promise<void> {
  const missing: string[] = [];
  let at = path;
  let kind = await kindOf(at);
  // A file that stands where a parent should be ends the search; `mkdir` then fails below it.
  for (; kind === "nothing" || (kind === "other" && at === path); kind = await kindOf(at)) {
    missing.push(at);
    at = dirname(at);
  }
  if (missing.length === 0) return;
  // If the disk is unmounted after the approval, they are still made on it.
  const top = await holdFolder(at).catch(() => null);
  try {
    await approve?.(missing);
    for (const folder of missing.toReversed()) {
      const held = top === null ? folder : join(top.path, relative(at, folder));
      await confirm?.();
      check();
      await makeFolder(folder, held, folder === path ? mode : ALL_RIGHTS);
    }
  } finally {
    top?.close();
  }
}

/** @param held another path to the same place */
async function makeFolder(folder: string, held: string, mode: number): Promise<void> {
  try {
    await mkdir(held, mode);
  } catch (error) {
    // Messages name the path that users know.
    if (error instanceof Error && "path" in error) error.path = folder;
    // Another program may make the folder at the same moment.
    if (codeOf(error) !== "EEXIST" || (await kindOf(held)) !== "folder") throw error;
  }
  await syncFolder(dirname(held));
}

/** The removal of one tree. Each of its tasks makes one call at a time. */
type Removal = Steps & {
  readonly held: HeldNames;
  freeCount: number;
  failure: { readonly error: unknown } | null;
};

/** Removes anything but a folder. @returns false for a folder */
async function removeLeaf(path: Buffer, { confirm, check }: Steps): Promise<boolean> {
  await confirm?.();
  check();
  try {
    await unlink(path);
    return true;
  } catch (error) {
    if (leadsNowhere(error)) return true;
    // The error for a folder differs by system and by rights.
    const stats = await lstat(path).catch(nullIfNowhere);
    if (stats?.isDirectory() === false) throw error;
    return stats === null;
  }
}

/** Free tasks join in, and go back when the folder has no more names for them. */
async function emptyFolder(folder: Buffer, removal: Removal): Promise<void> {
  // Names need not be UTF-8.
  const names = (await readdir(folder, { encoding: "buffer" }).catch(nullIfNowhere)) ?? [];
  names.reverse();
  const joined: Promise<void>[] = [];
  const removeNames = async () => {
    try {
      for (let name = names.pop(); name && removal.failure === null; name = names.pop()) {
        if (names.length > 0 && removal.freeCount > 0) {
          removal.freeCount -= 1;
          joined.push(removeNames().then(() => void removal.freeCount++));
        }
        const path = Buffer.concat([folder, SLASH, name]);
        const isGone = await removal.held.at(path, (held) => removeLeaf(held, removal));
        if (isGone === false) await removeFolder(path, removal);
      }
    } catch (error) {
      removal.failure ??= { error };
    }
  };
  await removeNames();
  await Promise.all(joined);
  if (removal.failure !== null) throw removal.failure.error;
}

/** Removes a folder with everything in it. Follows no links. */
export function removeTree(folder: Buffer, steps: Steps): Promise<void> {
  const held = new HeldNames();
  return removeFolder(folder, { ...steps, held, freeCount: REMOVED_AT_ONCE - 1, failure: null });
}

async function removeFolder(folder: Buffer, removal: Removal): Promise<void> {
  for (let sweeps = 1; ; sweeps++) {
    await emptyFolder(folder, removal);
    await removal.confirm?.();
    removal.check();
    try {
      return await rmdir(folder);
    } catch (error) {
      if (codeOf(error) === "ENOENT") return;
      if (codeOf(error) !== "ENOTEMPTY" || sweeps === SWEEPS_MAX) throw error;
    }
  }
}
