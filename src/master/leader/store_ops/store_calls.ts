/**
 * Makes one attempt at an intent, and tells its outcome. Each action can be repeated, since an
 * earlier leader may have carried it out.
 * @module
 */

import { isRockpoolError, RockpoolError } from "../../../base/common/errors.ts";
import { unreachable } from "../../../base/common/invariant.ts";
import { clockOffsetOf } from "../../../ufs/store_clock.ts";
import { isFinal, isUnsent } from "../../../ufs/store_error.ts";
import { pathWithinStore } from "../../../ufs/ufs_uri.ts";
import { versionsInStore } from "../../model/inode.ts";
import { type ActionOf, type IntentRow, type StoreAction, ufsPathsOf } from "../../model/intent.ts";
import { inodeAt } from "../../model/store_paths.ts";
import { hasDigests } from "../../model/stored_times.ts";
import { failAsLeader, isStoreFailure } from "../leader_error.ts";
import { LINE_MAX } from "../sync/ufs_facts.ts";
import { CopiedFiles } from "./copied_files.ts";
import { deleteFrom, lossesBelow } from "./deletes.ts";
import { move } from "./moves.ts";
import { ctimeAt, pathToNote } from "./own_ctimes.ts";
import { identityOf, mayBeNamed, publish } from "./publisher.ts";
import {
  type Attempt,
  applyAttributes,
  isAnyOf,
  isBucket,
  type Journal,
  makeDirectory,
  statusAt,
} from "./store_attempt.ts";

/** See `intentsResolved` in command.ts. */
export type StoreOutcome = {
  readonly refusal: RockpoolError | null;
  readonly conflict: "stale" | "uncertain" | "withdrawn" | null;
  readonly ufsFingerprint: string;
  readonly ctimeUs?: number | undefined;
};

/**
 * @throws any error after which the outcome is unknown, so that the intent is retried
 */
export async function execute(
  attempt: Attempt,
  intent: Pick<IntentRow, "held"> & { readonly action: StoreAction },
  propose: Journal,
): Promise<StoreOutcome> {
  const { view, mayBeDone } = attempt;
  const journal: Journal = (command) =>
    propose(command).catch((error: unknown) => failAsLeader(error, "UNAVAILABLE"));
  const { action } = intent;
  let hasLooked = false;
  const confirm = () => {
    hasLooked = true; // drivers confirm once they have seen that the change is still to be made
    return attempt.confirm();
  };
  try {
    if (mayBeDone) await syncPaths(attempt, action);
    const notedPath = await pathToNote(attempt, action);
    // Drivers confirm right before each delete and rename, which can be withdrawn until then.
    if (action.kind !== "move" && !action.kind.startsWith("remove")) await attempt.confirm();
    const isHeldMove = action.kind === "move" && intent.held !== undefined;
    const copies = isHeldMove ? new CopiedFiles(view, action.inodeId) : null;
    const fingerprint =
      (await carryOut({ onCopiedBelow: copies?.note, ...attempt, confirm }, action, journal)) ?? "";
    for (const command of copies?.commands() ?? []) await journal(command);
    const conflict = attempt.isDropped === true ? "uncertain" : null; // originals may be left
    const ctimeUs = notedPath === null ? undefined : await ctimeAt(attempt, notedPath);
    return { refusal: null, conflict, ufsFingerprint: fingerprint.slice(0, LINE_MAX), ctimeUs };
  } catch (refusal) {
    if (isRockpoolError(refusal) && refusal.reason === "RESEND")
      return { refusal, conflict: "stale", ufsFingerprint: "" };
    const staged = action.kind === "commitFile" ? attempt.stagedOf?.(action) : null;
    // A small file rather waits out an outage in the queue, where its path is not reserved.
    const isUntouched =
      staged && staged.kind !== "upload" && !mayBeDone && (!hasLooked || isUnsent(refusal));
    if (isUntouched && isStoreFailure(refusal))
      return { refusal, conflict: null, ufsFingerprint: "" };
    if (!isRefusal(refusal, action)) throw refusal;
    // A denied lookup says nothing about what an earlier attempt has done.
    if (attempt.isInDoubt === true && !hasLooked && refusal.status === "PERMISSION_DENIED")
      throw inDoubt(refusal);
    const isConflict = refusal.status === "ALREADY_EXISTS" || refusal.reason === "EXTERNAL_CHANGE";
    const conflict = !isConflict ? null : mayBeDone ? "uncertain" : "stale";
    // Only the rename of a temporary object takes several steps.
    const mayBePartial = !isConflict && (mayBeDone || (hasLooked && isBucket(attempt) && !staged));
    if (action.kind === "commitFile" && mayBePartial && (await mayBeNamed(attempt, action))) {
      if (hasDigests(action.ufsPath)) throw inDoubt(refusal);
      return { refusal, conflict, ufsFingerprint: identityOf(view, action) };
    }
    if (intent.held !== undefined && (action.kind === "remove" || action.kind === "removeKnown")) {
      const tree = inodeAt(view, action.ufsPath);
      const path = pathWithinStore(action.ufsPath);
      if (tree !== null)
        for await (const loss of lossesBelow(attempt, tree.id, path)) {
          await attempt.confirm();
          await journal(loss);
        }
    }
    return { refusal, conflict, ufsFingerprint: "" };
  }
}

function inDoubt(refusal: RockpoolError): RockpoolError {
  return new RockpoolError("UNAVAILABLE", refusal.message, refusal.remedy, { cause: refusal });
}

/** @returns the new fingerprint of a file, if any */
async function carryOut(
  attempt: Attempt,
  action: StoreAction,
  journal: Journal,
): Promise<string | undefined> {
  switch (action.kind) {
    case "move":
      return move(attempt, action);
    case "publish":
    case "commitFile":
      return publish(attempt, action, journal);
    case "makeDirectory":
      return void (await makeDirectory(attempt, action));
    case "setAttributes":
      return void (await setAttributes(attempt, action));
    case "remove":
    case "removeKnown":
    case "removeVersions":
      return void (await deleteFrom(attempt, action));
    default:
      return unreachable(action);
  }
}

/** A full store refuses new names. Deletes, which free space, are retried. */
function isRefusal(error: unknown, { kind }: StoreAction): error is RockpoolError {
  const isMaking =
    kind === "makeDirectory" || kind === "commitFile" || kind === "move" || kind === "publish";
  return isFinal(error) || (isMaking && isRockpoolError(error, "RESOURCE_EXHAUSTED"));
}

/** An earlier attempt may have ended before its fsync, and what it did is not done again. */
async function syncPaths({ store }: Attempt, action: StoreAction): Promise<void> {
  const isNameOnly = !("mode" in action);
  for (const ufsPath of ufsPathsOf(action))
    await store.capabilities.writeBack
      ?.sync(pathWithinStore(ufsPath), { isNameOnly })
      .catch((error: unknown) => {
        if (!isFinal(error)) throw error; // the action decides what a refused path means
      });
}

/** Spares an external file that has taken the name. */
async function setAttributes(attempt: Attempt, action: ActionOf<"setAttributes">): Promise<void> {
  const { ufsPath } = action;
  const inode = isBucket(attempt) ? null : inodeAt(attempt.view, ufsPath);
  const found = inode === null ? null : await statusAt(attempt, ufsPath);
  const isExternal =
    inode !== null &&
    found !== null &&
    (inode.kind === "directory"
      ? !found.isDirectory
      : !(await isAnyOf(attempt, versionsInStore(inode), ufsPath, found)));
  if (!isExternal) await applyAttributes(attempt, action);
}

export async function olderAt(attempt: Attempt, ufsPath: string) {
  const found = await statusAt(attempt, ufsPath);
  if (found === null || found.isDirectory) return [];
  if (
    attempt.mayBeDone &&
    found.lastModifiedMs > attempt.madeMs + (await clockOffsetOf(attempt.store, attempt.skewMs))
  )
    return [];
  return [{ ufsFingerprint: found.fingerprint, lengthBytes: found.lengthBytes }];
}
