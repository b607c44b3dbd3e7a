/**
 * Gives a persisted file its name in the under store, in place of the versions that it replaces.
 *
 * As with write-through, a worker has staged either an object, which one conditional request
 * publishes, or a hidden file, which is renamed. The journal has only the name of such a file. So a
 * new leader looks for the published object, then for that file, and else has it staged again.
 * @module
 */

import { RockpoolError } from "../../../common/errors.ts";
import { isFinal } from "../../../ufs/store_error.ts";
import { pathWithinStore } from "../../../ufs/ufs_uri.ts";
import { TEMPORARY_PREFIX } from "../../../ufs/under_file_system.ts";
import { queuedVersionOf } from "../../model/edits/revisions.ts";
import type { NamespaceView } from "../../model/inode_tree.ts";
import type { ActionOf } from "../../model/intent.ts";
import { ufsParentOf } from "../../model/mount_table.ts";
import { reserves } from "../../model/rules.ts";
import { hasDigests } from "../../model/stored_times.ts";
import { contentKeyOf } from "./content_key.ts";
import {
  type Attempt,
  applyAttributes,
  changeOf,
  hasAnyOf,
  isAnyOf,
  isBucket,
  type Journal,
  nameHidden,
  requireStore,
  retryIfMissing,
  statusAt,
  type Versions,
} from "./store_attempt.ts";

type Commit = ActionOf<"commitFile">;

/** @returns the file's fingerprint */
export async function commitFile(
  attempt: Attempt,
  action: Commit,
  journal: Journal,
): Promise<string> {
  const { fileId, tempUfsPath } = action;
  if (tempUfsPath === null) return commitEmpty(attempt, action, journal);
  const published = await publishObject(attempt, action);
  if (published !== null) return published;
  const ufsFingerprint = attempt.view.inode(fileId)?.ufsFingerprint ?? "";
  return giveName(attempt, { ...action, tempUfsPath }, ufsFingerprint);
}

/** @returns the fingerprint; null when there is no such object */
async function publishObject(attempt: Attempt, action: Commit): Promise<string | null> {
  const { store, view, mayBeDone } = attempt;
  const staged = attempt.stagedOf?.(action) ?? null;
  if (store.capabilities.objects === undefined || (staged === null && !mayBeDone)) return null;
  const path = pathWithinStore(action.ufsPath);
  // An upload is bound to its key, which is not reserved for this file any more.
  if (staged?.kind === "upload" && staged.path !== path)
    throw new RockpoolError(
      "ABORTED",
      `${action.ufsPath} was renamed during its upload`,
      "It is uploaded again",
      { reason: "RESEND" },
    );
  const key = contentKeyOf(view, action.fileId);
  return store.capabilities.objects.publish(staged, path, {
    ...changeOf(attempt),
    key,
    replaces: replacedBy(attempt, action),
  });
}

function replacedBy({ view }: Attempt, { fileId }: Commit): Versions {
  const file = view.inode(fileId);
  return file?.kind === "file" ? file.replaces : [];
}

async function giveName(
  attempt: Attempt,
  action: Commit & { readonly tempUfsPath: string },
  ufsFingerprint: string,
): Promise<string> {
  const { tempUfsPath, ufsPath, lengthBytes } = action;
  const target = replacedBy(attempt, action);
  const known = { ufsFingerprint, lengthBytes };
  const rename = { fromUfsPath: tempUfsPath, toUfsPath: ufsPath, target };
  const moved = await nameHidden(attempt, rename, known);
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

/**
 * Empty files look alike, so each gets an identity before its name: in a bucket a key in its
 * metadata, elsewhere the journaled fingerprint of a temporary file.
 */
async function commitEmpty(attempt: Attempt, action: Commit, journal: Journal): Promise<string> {
  const { store, view, confirm, madeMs } = attempt;
  const { fileId, ufsPath, owner, group, mode } = action;
  const key = `${madeMs}-${fileId}`;
  if (store.capabilities.objects !== undefined) {
    const options = { ...changeOf(attempt), key, replaces: replacedBy(attempt, action) };
    const empty = { kind: "inline", bytes: new Uint8Array() } as const;
    return (
      (await store.capabilities.objects.publish(empty, pathWithinStore(ufsPath), options)) ?? ""
    );
  }
  const tempUfsPath = `${ufsParentOf(ufsPath)}/${TEMPORARY_PREFIX}empty.${key}`;
  const temporary = pathWithinStore(tempUfsPath);
  let ufsFingerprint = attempt.mayBeDone ? (view.inode(fileId)?.ufsFingerprint ?? "") : "";
  if (ufsFingerprint === "") {
    const options = { owner, group, mode, replaces: true, isStaging: true, confirm };
    const staged = store.create(temporary, options).then((writer) => writer.commit());
    ufsFingerprint = (await staged.catch(retryIfMissing)).fingerprint;
    if (reserves(view)) await journal({ kind: "fileStaged", fileId, ufsFingerprint });
  }
  try {
    return await giveName(attempt, { ...action, tempUfsPath }, ufsFingerprint);
  } catch (error) {
    if (!isFinal(error)) throw error;
    await store.remove(temporary, false, { confirm });
    // Older rules have no identity for it.
    const there = attempt.mayBeDone && !reserves(view) ? await statusAt(attempt, ufsPath) : null;
    if (there?.isDirectory === false && there.lengthBytes === 0) return there.fingerprint;
    throw error;
  }
}

/** Whether a file may have got its name before the store refused a later step. */
export async function mayBeNamed(attempt: Attempt, { fileId, ufsPath }: Commit): Promise<boolean> {
  const file = attempt.view.inode(fileId);
  if (file?.kind !== "file") return false;
  try {
    const isEqual = await hasAnyOf(attempt, [queuedVersionOf(file)], ufsPath);
    return isEqual && !(await hasAnyOf(attempt, file.replaces, ufsPath));
  } catch (error) {
    return !isFinal(error) || error.status === "PERMISSION_DENIED";
  }
}

/**
 * The fingerprint by which the copy of a failed persist may later be replaced or deleted; "" if an
 * external file could have it too.
 */
export function identityOf(view: NamespaceView, { fileId, ufsPath }: Commit): string {
  return hasDigests(ufsPath) ? "" : (view.inode(fileId)?.ufsFingerprint ?? "");
}
