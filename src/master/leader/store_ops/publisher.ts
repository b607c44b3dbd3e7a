/**
 * Gives staged bytes their name in the under store, in place of the versions that they replace:
 * those of a write-through, and those of a file that is persisted in the background.
 *
 * A worker has staged either an object, which one conditional request publishes, or a hidden file,
 * which is renamed. The journal has no bytes. So a new leader looks for the published object, then
 * for the hidden file, and else has the bytes staged again.
 * @module
 */

import { isRockpoolError, RockpoolError } from "../../../base/common/errors.ts";
import { mustResend, parseStagingPath } from "../../../base/common/staging.ts";
import { notStaged } from "../../../base/common/written_file_error.ts";
import { isFinal } from "../../../ufs/store_error.ts";
import { pathWithinStore } from "../../../ufs/ufs_uri.ts";
import {
  type Publishable,
  TEMPORARY_PREFIX,
  type UfsStatus,
} from "../../../ufs/under_file_system.ts";
import { queuedVersionOf } from "../../model/edits/revisions.ts";
import type { NamespaceView } from "../../model/inode_tree.ts";
import type { ActionOf } from "../../model/intent.ts";
import { ufsParentOf } from "../../model/mount_table.ts";
import { newHeadersOf } from "../../model/new_headers.ts";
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
  renameOver,
  requireStore,
  retryIfMissing,
  statusAt,
  type Versions,
} from "./store_attempt.ts";

type Commit = ActionOf<"commitFile">;
type Publish = ActionOf<"publish">;

type Publication = Pick<
  Commit,
  "fileId" | "ufsPath" | "lengthBytes" | "owner" | "group" | "mode"
> & {
  readonly replaces: Versions;
  /** Marks the object, so that a later attempt recognizes it. Undefined: there is none. */
  readonly keyOf: () => string | undefined;
  readonly object: Publishable | null;
  /** Where a hidden file may be, and the fingerprint that its worker has reported. */
  readonly hiddenPaths: readonly string[];
  readonly ufsFingerprint: string;
  /** The fingerprint has passed through a client, which must not claim a file of others by it. */
  readonly isFromClient: boolean;
  /** The error if the bytes are nowhere. */
  readonly lost: () => RockpoolError;
};

/** @returns the file's fingerprint */
export async function publish(
  attempt: Attempt,
  action: Publish | Commit,
  journal: Journal,
): Promise<string> {
  if (action.kind === "publish") return giveName(attempt, ofWriteThrough(attempt, action));
  if (action.tempUfsPath === null) return publishEmpty(attempt, action, journal);
  const keyOf = () => contentKeyOf(attempt.view, action.fileId);
  return giveName(attempt, ofPersist(attempt, action, action.tempUfsPath, keyOf));
}

function ofWriteThrough(attempt: Attempt, action: Publish): Publication {
  const { staged, stagingPaths, target } = action;
  const isFile = staged.kind === "file";
  return {
    ...action,
    replaces: target,
    keyOf: () => (isFile ? undefined : parseStagingPath(stagingPaths[0] ?? "")?.key),
    object: staged.kind === "upload" ? staged : (attempt.stagedOf?.(action) ?? null),
    hiddenPaths: isFile ? stagingPaths : [],
    ufsFingerprint: isFile ? staged.fingerprint : "",
    isFromClient: true,
    lost: () => lostWriteThrough(attempt, action),
  };
}

function lostWriteThrough({ store }: Attempt, { staged, ufsPath, lengthBytes }: Publish) {
  if (staged.kind === "inline" && store.capabilities.objects !== undefined)
    return new RockpoolError(
      "UNAVAILABLE",
      `Only the previous leader knew where the bytes of ${ufsPath} are`,
      "Complete the file again",
      { reason: "RESEND" },
    );
  if (staged.kind !== "file" || staged.fingerprint === "" || store.type !== "local")
    return notStaged(ufsPath, lengthBytes);
  return new RockpoolError(
    "FAILED_PRECONDITION",
    `The masters do not find ${ufsPath}, which a worker has just written: mount the same shared folder there on all masters and workers`,
    "Then write the file again",
  );
}

function ofPersist(
  { view, stagedOf }: Attempt,
  action: Commit,
  tempUfsPath: string,
  keyOf: () => string,
): Publication {
  const { fileId, ufsPath } = action;
  const file = view.inode(fileId);
  const object = stagedOf?.(action) ?? null;
  // An upload is bound to its key, which is not reserved for this file any more.
  if (object?.kind === "upload" && object.path !== pathWithinStore(ufsPath))
    throw mustResend(`${ufsPath} was renamed during its upload`);
  return {
    ...action,
    replaces: file?.kind === "file" ? file.replaces : [],
    keyOf,
    object,
    hiddenPaths: [tempUfsPath],
    ufsFingerprint: file?.ufsFingerprint ?? "",
    isFromClient: false,
    lost: () =>
      new RockpoolError(
        "NOT_FOUND",
        `${tempUfsPath}, which was to become ${ufsPath}, is gone`,
        "Persist the file again",
      ),
  };
}

async function giveName(attempt: Attempt, publication: Publication): Promise<string> {
  const fingerprint =
    (await publishObject(attempt, publication)) ?? (await publishHidden(attempt, publication));
  if (fingerprint === null) throw publication.lost();
  return fingerprint;
}

/** @returns the fingerprint; null when there is no such object */
async function publishObject(attempt: Attempt, publication: Publication) {
  const { fileId, object, keyOf, ufsPath, replaces } = publication;
  const { objects } = attempt.store.capabilities;
  if (objects === undefined || (object === null && !attempt.mayBeDone)) return null;
  const key = keyOf();
  if (key === undefined) return null;
  const headers = newHeadersOf(attempt.view.inode(fileId));
  return objects.publish(object, pathWithinStore(ufsPath), {
    ...changeOf(attempt),
    key,
    replaces,
    headers,
  });
}

/** @returns the fingerprint; null when there is no such file */
async function publishHidden(attempt: Attempt, publication: Publication): Promise<string | null> {
  const { hiddenPaths, ufsPath, lengthBytes } = publication;
  if (hiddenPaths.length === 0) return null;
  for (const hiddenPath of hiddenPaths) {
    const found = await statusAt(attempt, hiddenPath);
    if (found === null) continue;
    if (found.lengthBytes !== lengthBytes) throw notStaged(ufsPath, lengthBytes);
    await adjust(attempt, publication, hiddenPath, found);
    const own = { ...publication, ufsFingerprint: found.fingerprint };
    const published = (await rename(attempt, own, hiddenPath)) ?? (await findNamed(attempt, own));
    if (published !== null) return published;
  }
  const earlier =
    attempt.mayBeDone || !publication.isFromClient ? await findNamed(attempt, publication) : null;
  // A store that has just gone away hides the file, which would be in the way of the next copy.
  if (earlier === null) await requireStore(attempt, ufsPath);
  return earlier;
}

/** The worker has set owner, group and mode, unless they were changed while it wrote. */
function adjust(attempt: Attempt, wanted: Publication, ufsPath: string, found: UfsStatus) {
  return applyAttributes(attempt, {
    ufsPath,
    owner: found.owner === wanted.owner ? null : wanted.owner,
    group: found.group === wanted.group ? null : wanted.group,
    mode: found.mode === wanted.mode ? null : wanted.mode,
  });
}

/** @returns null when the hidden file is gone, or had its name before the store refused a step */
async function rename(attempt: Attempt, own: Publication, fromUfsPath: string) {
  const { ufsPath: toUfsPath, replaces: target, ufsFingerprint } = own;
  try {
    const moved = await renameOver(attempt, { fromUfsPath, toUfsPath, target }, []);
    return moved && (moved.copy?.fingerprint ?? ufsFingerprint);
  } catch (error) {
    if (!isFinal(error) || ufsFingerprint === "") throw error;
    // Equal bytes have equal ETags, so only a bucket's driver can tell whose object is in the way.
    const mayBeOwn = error.status !== "ALREADY_EXISTS" || (attempt.mayBeDone && !isBucket(attempt));
    if (mayBeOwn && (await hasAnyOf(attempt, [own], toUfsPath))) return null;
    throw error;
  }
}

/** @returns the fingerprint of a hidden file that has its name already; else null */
async function findNamed(attempt: Attempt, own: Publication): Promise<string | null> {
  const { ufsPath, replaces, isFromClient } = own;
  const there = await statusAt(attempt, ufsPath);
  if (there === null || !(await isAnyOf(attempt, [own], ufsPath, there))) return null;
  if (isFromClient && (await isAnyOf(attempt, replaces, ufsPath, there))) return null;
  await adjust(attempt, own, ufsPath, there); // the interrupted attempt may not have done that
  return there.fingerprint;
}

/**
 * Empty files look alike, so each gets an identity before its name: in a bucket a key in its
 * metadata, elsewhere the journaled fingerprint of a temporary file.
 */
async function publishEmpty(attempt: Attempt, action: Commit, journal: Journal): Promise<string> {
  const { store, confirm, madeMs } = attempt;
  const { fileId, ufsPath, owner, group, mode } = action;
  const key = `${madeMs}-${fileId}`;
  const tempUfsPath = `${ufsParentOf(ufsPath)}/${TEMPORARY_PREFIX}empty.${key}`;
  const publication = ofPersist(attempt, action, tempUfsPath, () => key);
  if (store.capabilities.objects !== undefined)
    return giveName(attempt, {
      ...publication,
      object: { kind: "inline", bytes: new Uint8Array() },
    });
  const temporary = pathWithinStore(tempUfsPath);
  let ufsFingerprint = attempt.mayBeDone ? publication.ufsFingerprint : "";
  if (ufsFingerprint === "") {
    const options = { owner, group, mode, replaces: true, isStaging: true, confirm };
    const staged = store.create(temporary, options).then((writer) => writer.commit());
    ufsFingerprint = (await staged.catch(retryIfMissing)).fingerprint;
    await journal({ kind: "fileStaged", fileId, ufsFingerprint });
  }
  try {
    return await giveName(attempt, { ...publication, ufsFingerprint });
  } catch (error) {
    // A full store ends the attempts, too.
    if (!isFinal(error) && !isRockpoolError(error, "RESOURCE_EXHAUSTED")) throw error;
    await store.remove(temporary, false, { confirm });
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
