/**
 * Removes the old name of a local file that has its new one.
 *
 * Others may have put another file there, and unlink(2) has no condition. So the name is moved
 * aside first, and such a file gets it back. The hidden name follows from the old one, so that any
 * master finds what a rename that was cut off has left.
 * @module
 */
import { createHash, randomBytes } from "node:crypto";
import type { BigIntStats } from "node:fs";
import { basename, dirname, join } from "node:path";
import { codeOf } from "../../base/common/errors.ts";
import { TEMPORARY_PREFIX } from "../under_file_system.ts";
import { nullIfNowhere } from "./local_errors.ts";
import { link, lstat, rename, unlink } from "./local_fs.ts";
import type { StepCheck, Steps } from "./lost_calls.ts";

/** Errors of a folder that takes no further name. */
const NO_NEW_NAME = /^(ENOSPC|EDQUOT|ENAMETOOLONG)$/;
/** Begins the name of a file whose own name was taken while it was aside. It is listed. */
const KEPT_PREFIX = ".rockpool.kept.";

/** Inode numbers of network file systems need all 64 bits. */
export function exactStats(path: string): Promise<BigIntStats> {
  return lstat(path, { bigint: true });
}

export function isSameFile(one: BigIntStats, other: BigIntStats | null): boolean {
  return one.ino === other?.ino && one.dev === other.dev;
}

export function asideOf(path: string): string {
  const digest = createHash("sha256").update(basename(path)).digest("hex").slice(0, 32);
  return join(dirname(path), `${TEMPORARY_PREFIX}moved.${digest}`);
}

/** @param moved the file at `from` before it got the name `to` */
export async function dropOldName(
  from: string,
  to: string,
  moved: BigIntStats,
  { check, confirm }: Steps,
): Promise<void> {
  const isMoved = async (path: string) => {
    const found = await exactStats(path);
    // A new file may get the inode number of one that was just removed.
    if (isSameFile(found, moved) && found.mtimeNs === moved.mtimeNs) return true;
    return isSameFile(found, await exactStats(to).catch(nullIfNowhere));
  };
  if (!(await isMoved(from))) return;
  const aside = asideOf(from);
  await confirm?.();
  check();
  try {
    await rename(from, aside);
  } catch (error) {
    if (!NO_NEW_NAME.test(codeOf(error))) throw error;
    await confirm?.();
    check();
    return unlink(from);
  }
  if (!(await isMoved(aside))) return giveNameBack(from, check);
  check();
  await dropHiddenName(aside);
}

/** The last step of a rename. The file has moved even if the store refuses it. */
export async function dropHiddenName(path: string): Promise<void> {
  try {
    await unlink(path);
  } catch (error) {
    if (!/^(EACCES|EPERM|EROFS)$/.test(codeOf(error))) throw error;
  }
}

/** Gives a file that was moved aside its name again. Does nothing when there is none. */
export async function giveNameBack(path: string, check: StepCheck): Promise<void> {
  const aside = asideOf(path);
  const found = await exactStats(aside).catch(nullIfNowhere);
  if (found === null) return;
  check();
  try {
    await link(aside, path);
  } catch (error) {
    check();
    // Folders, and files of other owners, may take no link.
    if (codeOf(error) !== "EEXIST") return rename(aside, path);
    // The writer of the newer file found the name free, and may not have meant to replace this one.
    if (found.isDirectory() || found.nlink === 1n)
      return rename(aside, join(dirname(path), KEPT_PREFIX + randomBytes(6).toString("hex")));
  }
  check();
  await unlink(aside);
}
