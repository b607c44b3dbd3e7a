/**
 * Converts metadata of an under store to the form that the journal uses.
 * @module
 */

import { RockpoolError } from "../../../base/common/errors.ts";
import { FILE_BLOCKS_MAX, NAME_BYTES_MAX } from "../../../base/common/limits.ts";
import { byteLengthOf, childOf, type Path } from "../../../base/common/path.ts";
import { TEMPORARY_PREFIX, type UfsStatus } from "../../../ufs/under_file_system.ts";
import type { UfsFact } from "../../model/command.ts";
import { modeUnder, type Sharing } from "../../model/shared_modes.ts";
import type { GuardedStore } from "./guarded_store.ts";

/** Types of stores that copy objects to rename them, which may give them other fingerprints. */
export const OF_OBJECTS = /^(s3|gcs|oss|cos|obs|wasb|abfs|web)$/;

/**
 * Maximum number of facts in one entry. Each takes about 200 B, so the entry is far below
 * ENTRY_BYTES_MAX; applying it takes about a millisecond.
 */
export const FACTS_MAX = 500;
/** How often loading a directory is retried when it changes meanwhile, before the call fails. */
export const ATTEMPTS_MAX = 5;
/**
 * Maximum length of owners, groups and fingerprints from a store; longer ones are cut to keep
 * entries small.
 */
export const LINE_MAX = 256;
/** The latest time that a `Date` can have. */
const TIME_MS_MAX = 8.64e15;

export function isUsableName(name: string): boolean {
  if (name === "" || name === "." || name === ".." || name.startsWith(TEMPORARY_PREFIX))
    return false;
  if (/[/\0]/.test(name)) return false;
  return byteLengthOf(name) <= NAME_BYTES_MAX;
}

/**
 * The listed children that the store finds by their names. Listings show bytes that are not UTF-8
 * as U+FFFD, which real names have, too.
 */
export async function reachable(
  store: Pick<GuardedStore, "status">,
  directory: string,
  listed: readonly UfsStatus[],
  onSkipped: (name: string) => void,
): Promise<readonly UfsStatus[]> {
  const isDoubtful = ({ name }: UfsStatus) => name.includes("\ufffd") && isUsableName(name);
  if (!listed.some(isDoubtful)) return listed;
  const found = new Map<string, UfsStatus>(); // several names may be shown as one
  for (const child of listed) {
    const { name } = child;
    const status = isDoubtful(child) ? await store.status(childOf(directory as Path, name)) : child;
    if (status === null || found.has(name)) onSkipped(name);
    else found.set(name, { ...status, name });
  }
  return [...found.values()];
}

/** `isUndated`: the store gives a file no time, so it has that of its observation. */
export type StoreFact = UfsFact & { readonly isUndated?: true };

type Loading = {
  readonly blockSizeBytes: number;
  /** The time of what its store gives none: times to live count from it. */
  readonly nowMs: number;
  readonly hasCtime?: boolean;
};

/** Null when no path can have the name, or no file the size. */
export function factOf(
  status: UfsStatus,
  sharing: Sharing,
  { blockSizeBytes, nowMs, hasCtime = false }: Loading,
): StoreFact | null {
  const { name, isDirectory, owner, group, fingerprint } = status;
  const lengthBytes = isDirectory ? 0 : status.lengthBytes;
  // Programs set times in wrong units, and some stores keep them.
  const modifiedMs = Math.min(Math.trunc(status.lastModifiedMs), TIME_MS_MAX);
  const lastModifiedMs = modifiedMs > 0 ? modifiedMs : nowMs;
  if (!isUsableName(name) || lengthBytes > blockSizeBytes * FILE_BLOCKS_MAX) return null;
  return {
    name,
    isDirectory,
    lengthBytes,
    lastModifiedMs,
    owner: owner.slice(0, LINE_MAX),
    group: group.slice(0, LINE_MAX),
    mode: modeUnder(sharing, status.mode),
    fingerprint: fingerprint.slice(0, LINE_MAX),
    ...(!isDirectory && lastModifiedMs !== modifiedMs && { isUndated: true }),
    ...(hasCtime && status.ctimeUs !== undefined && { ctimeUs: status.ctimeUs }),
    ...(status.linkTarget && { linkTarget: status.linkTarget }),
  };
}

export function changesTooFast(path: string): RockpoolError {
  return new RockpoolError(
    "UNAVAILABLE",
    `Path "${path}" changes too fast to be loaded from its under store`,
    "Try again",
  );
}
