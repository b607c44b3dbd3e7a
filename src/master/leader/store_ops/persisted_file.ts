/**
 * Gives a persisted file its name in the under store, in place of the versions that it replaces.
 * @module
 */
import { isRockpoolError, RockpoolError } from "../../../common/errors.ts";
import { isFinal } from "../../../ufs/store_error.ts";
import { pathWithinStore } from "../../../ufs/ufs_uri.ts";
import { queuedVersionOf } from "../../model/edits/revisions.ts";
import type { ActionOf } from "../../model/intent.ts";
import {
  type Attempt,
  applyAttributes,
  hasAnyOf,
  inPlaceOf,
  isAnyOf,
  isBucket,
  renameOver,
  requireStore,
  retryIfMissing,
  statusAt,
  type Versions,
} from "./store_attempt.ts";

type Commit = ActionOf<"commitFile">;

/** @returns the file's fingerprint */
export async function commitFile(attempt: Attempt, action: Commit): Promise<string> {
  const { fileId, tempUfsPath, ufsPath, lengthBytes } = action;
  const file = attempt.view.inode(fileId);
  const target = file?.kind === "file" ? file.replaces : [];
  if (tempUfsPath === null) return makeEmpty(attempt, action, target);
  const known = { ufsFingerprint: file?.ufsFingerprint ?? "", lengthBytes };
  const rename = { fromUfsPath: tempUfsPath, toUfsPath: ufsPath, target };
  const moved = await renameOver(attempt, rename, "file").catch(async (error: unknown) => {
    // An external file with the same bytes may have the same ETag.
    if (!attempt.mayBeDone && isRockpoolError(error, "ALREADY_EXISTS")) throw error;
    // A bucket may take the copy and refuse to delete the temporary file, which is hidden.
    const mayBeNamed = isFinal(error) && known.ufsFingerprint !== "";
    if (mayBeNamed && (await hasAnyOf(attempt, [known], ufsPath))) return null;
    throw error;
  });
  const ours = { lengthBytes, ufsFingerprint: moved?.copy?.fingerprint ?? known.ufsFingerprint };
  // Buckets keep no owners or modes.
  if (moved?.copy !== undefined && isBucket(attempt)) return ours.ufsFingerprint;
  const status = await statusAt(attempt, ufsPath);
  // Others may have changed the file since it got its name, be it a moment ago.
  if (status !== null && (await isAnyOf(attempt, [ours], ufsPath, status))) {
    // The worker has set them, unless they were changed while it wrote.
    const { owner, group, mode } = status;
    if (owner !== action.owner || group !== action.group || mode !== action.mode)
      await applyAttributes(attempt, action);
    return status.fingerprint;
  }
  // Others have taken it as soon as it appeared: written again, it would reach them twice.
  if (moved !== null) return ours.ufsFingerprint;
  // A store that has just gone away hides the file, which would be in the way of the next copy.
  await requireStore(attempt, ufsPath);
  throw new RockpoolError(
    "NOT_FOUND",
    `${tempUfsPath}, which was to become ${ufsPath}, is gone`,
    "Persist the file again",
  );
}

/** Empty files look alike, so one that this intent may have made counts as its own. */
async function makeEmpty(attempt: Attempt, action: Commit, target: Versions): Promise<string> {
  const { ufsPath, owner, group, mode } = action;
  const { replaces, isExact, confirm } = await inPlaceOf(attempt, target, ufsPath);
  const emptyFile = async () => {
    const there = await statusAt(attempt, ufsPath);
    return there !== null && !there.isDirectory && there.lengthBytes === 0 ? there : null;
  };
  const before = await emptyFile();
  if (before !== null && attempt.mayBeDone) return before.fingerprint;
  try {
    const options = { owner, group, mode, replaces, isExact, confirm: attempt.confirm };
    const writer = await attempt.store.create(pathWithinStore(ufsPath), options);
    try {
      await confirm?.();
    } catch (error) {
      await writer.abort();
      throw error;
    }
    return (await writer.commit()).fingerprint;
  } catch (error) {
    // An earlier leader may have made it just now, or a request whose reply was lost.
    const mayBeOurs = before === null && isRockpoolError(error, "ALREADY_EXISTS");
    const there = mayBeOurs ? await emptyFile() : null;
    return there === null ? retryIfMissing(error) : there.fingerprint;
  }
}

/** Whether a file may have got its name before the store refused a later step. */
export async function mayBeNamed(attempt: Attempt, { fileId, ufsPath }: Commit): Promise<boolean> {
  const file = attempt.view.inode(fileId);
  // Only buckets name a file in several steps.
  if (file?.kind !== "file" || !(attempt.mayBeDone || isBucket(attempt))) return false;
  return hasAnyOf(attempt, [queuedVersionOf(file)], ufsPath).catch(() => true);
}
