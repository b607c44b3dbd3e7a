/**
 * Renames in an under store. A retry recognizes what an earlier attempt has moved by its version.
 * @module
 */

import { dateOf } from "../../../base/common/dated_version.ts";
import { isRockpoolError, RockpoolError } from "../../../base/common/errors.ts";
import { type InodeId, isFileId } from "../../../base/common/ids.ts";
import { LIST_BATCH } from "../../../base/common/limits.ts";
import { isFinal } from "../../../ufs/store_error.ts";
import { pathWithinStore } from "../../../ufs/ufs_uri.ts";
import { nameTaken } from "../../../ufs/under_file_system.ts";
import { permitsSurely } from "../../../ufs/version.ts";
import type { ActionOf } from "../../model/intent.ts";
import {
  type Attempt,
  GIVEN_UP,
  hasAnyOf,
  isAnyOf,
  isBucket,
  isMissing,
  makeDirectory,
  renameOver,
  statusAt,
} from "./store_attempt.ts";

type Move = ActionOf<"move">;
type FileMove = Pick<Move, "fromUfsPath" | "toUfsPath" | "source">;

/** Directories in which a stored file is searched. */
const SEARCHED_MAX = 100;

/** @returns the new fingerprint of a known version; "" if it has none */
export async function move(attempt: Attempt, action: Move): Promise<string> {
  if (action.fromUfsPath === action.toUfsPath) return "";
  try {
    if (isFileId(action.inodeId)) return await moveFile(attempt, action);
    await moveDirectory(attempt, action);
    return "";
  } catch (error) {
    if (attempt.isDropped !== true || attempt.isInDoubt !== true || isFinal(error)) throw error;
    const name = await completeName(attempt, action).catch(() => null); // reported as `error`
    if (name === "new") return "";
    throw name === "old" ? GIVEN_UP : error;
  }
}

/** The name under which the store has all files of an interrupted rename; null for neither. */
async function completeName(attempt: Attempt, action: Move): Promise<"old" | "new" | null> {
  const { inodeId, fromUfsPath: from, toUfsPath: to, source, target } = action;
  if (!isFileId(inodeId)) {
    if (isBucket(attempt) && (await hasAllOf(attempt, to, from))) return "new";
    return (await hasAllOf(attempt, from, to)) ? "old" : null;
  }
  if ((await hasAnyOf(attempt, source, to)) && !(await hasAnyOf(attempt, target, to))) return "new";
  return (await statusAt(attempt, from)) === null ? null : "old";
}

/** Whether a directory exists, and has each entry of another tree by name and length. */
async function hasAllOf(attempt: Attempt, ufsPath: string, other: string): Promise<boolean> {
  const entries = await attempt.store.list(pathWithinStore(ufsPath));
  if (entries === null) return false;
  const lengths = new Map(entries.map(({ name, lengthBytes }) => [name, lengthBytes]));
  for (const { name, isDirectory, lengthBytes } of (await attempt.store.list(
    pathWithinStore(other),
  )) ?? []) {
    const isThere = isDirectory
      ? await hasAllOf(attempt, `${ufsPath}/${name}`, `${other}/${name}`)
      : lengths.get(name) === lengthBytes;
    if (!isThere) return false;
  }
  return true;
}

async function moveFile(attempt: Attempt, action: Move): Promise<string> {
  const { fromUfsPath, source, isSuperseded } = action;
  if (attempt.mayBeDone && (await isMoved(attempt, action))) return copyOf(attempt, action);
  if (isSuperseded && !(await isUnchanged(attempt, action))) return "";
  // A copy has another time, by which a dated version cannot be recognized any more.
  const isDated = isBucket(attempt) && source.some((one) => dateOf(one.ufsFingerprint) !== null);
  const isKnown = isDated && (await hasAnyOf(attempt, source, fromUfsPath));
  const moved = await renameOver(attempt, action, source);
  if (moved === null && !isSuperseded && !(await hasArrived(attempt, action)))
    throw sourceGone(action);
  if (moved?.copy === undefined) return copyOf(attempt, action, isKnown);
  return permitsSurely(source, moved.copy.original) ? moved.copy.fingerprint : "";
}

/** Whether a file has its new name already, while the old one is free or has an external file. */
async function isMoved(attempt: Attempt, { fromUfsPath, toUfsPath, source }: FileMove) {
  const exact = source.filter(({ ufsFingerprint }) => ufsFingerprint !== "");
  return !(await hasAnyOf(attempt, exact, fromUfsPath)) && hasAnyOf(attempt, exact, toUfsPath);
}

async function isUnchanged(attempt: Attempt, { fromUfsPath, source }: Move): Promise<boolean> {
  if (await isMissing(attempt, fromUfsPath)) return false;
  if (await attempt.store.capabilities.blocks?.isBeingWritten(pathWithinStore(fromUfsPath)))
    return false;
  return hasAnyOf(attempt, source, fromUfsPath);
}

/** Whether a missing source was moved, by an earlier attempt or a request whose reply was lost. */
async function hasArrived(attempt: Attempt, { toUfsPath, source, target }: Move) {
  if (source.length === 0) return true;
  const found = await statusAt(attempt, toUfsPath);
  if (await isAnyOf(attempt, source, toUfsPath, found)) return true;
  if (found === null || (await isAnyOf(attempt, target, toUfsPath, found))) return false;
  // Others may have rewritten it since, and a copy may have a new ETag.
  return attempt.mayBeDone || (isBucket(attempt) && found.lengthBytes === source[0]?.lengthBytes);
}

/** The fingerprint of the copy in a bucket; "" if others may have written the file since. */
async function copyOf(attempt: Attempt, { toUfsPath, source }: Move, isKnown = false) {
  const found = isBucket(attempt) ? await statusAt(attempt, toUfsPath) : null;
  if (found === null || found.lengthBytes !== source[0]?.lengthBytes) return "";
  return isKnown || permitsSurely(source, found) ? found.fingerprint : "";
}

async function moveDirectory(attempt: Attempt, action: Move): Promise<void> {
  const { inodeId, fromUfsPath, toUfsPath } = action;
  const sample = sampleOf(attempt, action);
  const isSampleMoved = () => sample !== null && isMoved(attempt, sample);
  // A bucket can have a file and a directory of one name; elsewhere the file is an external one.
  const isFile =
    !isBucket(attempt) && (await statusAt(attempt, fromUfsPath))?.isDirectory === false;
  try {
    if (!isFile && (await renameOver(attempt, action, "directory")) !== null) return;
  } catch (error) {
    // Others may have made a directory of the old name since this one was moved.
    const mayBeMoved = attempt.mayBeDone && isRockpoolError(error, "ALREADY_EXISTS");
    if (mayBeMoved && (await isSampleMoved())) return;
    throw error;
  }
  if (sample !== null && (await hasAnyOf(attempt, sample.source, sample.fromUfsPath)))
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `Cannot move ${fromUfsPath}: the store has ${sample.fromUfsPath}, and does not list it`,
      "Remove the versions of removed files there, or move the files one by one",
    );
  if ((await statusAt(attempt, toUfsPath)) !== null) {
    if (
      attempt.mayBeDone ||
      (await (sample === null ? isMissing(attempt, fromUfsPath) : isSampleMoved()))
    )
      return;
    throw nameTaken(toUfsPath);
  }
  if (sample !== null) throw sourceGone(action);
  // A bucket's directory can vanish with its last file.
  const directory = attempt.view.inode(inodeId);
  if (directory !== null) await makeDirectory(attempt, { ...directory, ufsPath: toUfsPath });
}

/** The move of one stored file below a moved directory; null when none is found. */
function sampleOf({ view }: Attempt, { inodeId, fromUfsPath, toUfsPath }: Move): FileMove | null {
  const directories: [InodeId, string][] = [[inodeId, ""]];
  for (let left = SEARCHED_MAX; left > 0; left--) {
    const [directoryId, below] = directories.pop() ?? [];
    if (directoryId === undefined) break;
    for (const { id, name } of view.children(directoryId, null, LIST_BATCH)) {
      const inode = view.existing(id);
      if (inode.persistence !== "PERSISTED") continue;
      const path = `${below}/${name}`;
      if (inode.kind === "file")
        return { fromUfsPath: fromUfsPath + path, toUfsPath: toUfsPath + path, source: [inode] };
      directories.push([id, path]);
    }
  }
  return null;
}

function sourceGone({ fromUfsPath, toUfsPath }: Move): RockpoolError {
  return new RockpoolError(
    "FAILED_PRECONDITION",
    `${fromUfsPath} is gone from the under store, so it is not renamed to ${toUfsPath}`,
    "Write it again",
    { reason: "EXTERNAL_CHANGE" },
  );
}
